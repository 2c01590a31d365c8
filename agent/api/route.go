package api

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
)

// access says who may use a route. Each level includes those before it, so a route is closed by default.
type access int

const (
	// forLocalAdmins are the members of the socket's group on this host.
	forLocalAdmins access = iota
	// forOperators adds the operators on other machines who have read-write access.
	forOperators
	// forReaders adds the members of ReadersGroup, and read-only operators.
	forReaders
	// forPeers adds the other hosts. A route that gathers data from the whole cluster must not have it.
	forPeers
)

// route declares one operation. The server, its access checks, the audit log and openapi.yaml all follow from it.
type route struct {
	pattern string // "GET /path", without the version
	access  access
	// audit is the name of the command in the audit log; empty: it is not logged.
	audit string
	// amendAudit may change the entry, or return false to drop it.
	amendAudit func(entry *Order, response []byte) bool
	status     int // after success; 0: 200
	handler    handler

	// The rest is only for openapi.yaml.
	id, summary, description string
	parameters               []parameter
	success                  string // what the status means; empty: "OK"
	failures                 []int
}

// parameter describes a part of the path if the pattern has its name, and otherwise one of the query.
type parameter struct {
	name, description string
	schema            string // JSON Schema keywords in YAML; empty: a string
	isHeader          bool
}

func listRoutes() []route {
	return slices.Concat(
		statusRoutes, vmRoutes, clusterRoutes, overviewRoutes, reportRoutes, historyRoutes, incidentRoutes, loadRoutes, sizeRoutes,
		auditRoutes, decisionRoutes, planRoutes,
		commandRoutes, maintenanceRoutes, healthRoutes, silenceRoutes, modeRoutes, rollingRoutes, cordonRoutes, capacityRoutes,
		powerRoutes, migrationRoutes, startRoutes, cancelRoutes, deletionRoutes, ruleRoutes, imageRoutes, eventRoutes, notificationRoutes,
		acceptanceRoutes, failureRoutes, vmidRoutes, serverRoutes,
	)
}

// declaredRoute lets a ServeMux find the route of a request. It serves nothing.
type declaredRoute struct {
	http.Handler
	route
}

var loadRouteIndex = sync.OnceValue(func() *http.ServeMux {
	index := http.NewServeMux()
	for _, r := range listRoutes() {
		index.Handle(withVersion(r.pattern), declaredRoute{http.NotFoundHandler(), r})
	}
	return index
})

// findRoute returns the declaration for a request. If there is none, readers may still be told so.
func findRoute(r *http.Request) route {
	found, _ := loadRouteIndex().Handler(r)
	if declared, ok := found.(declaredRoute); ok {
		return declared.route
	}
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		return route{access: forReaders}
	}
	return route{}
}

// newMux serves the routes that are open to a level of access.
func (s *Server) newMux(level access) *http.ServeMux {
	mux := http.NewServeMux()
	for _, r := range listRoutes() {
		if r.access >= level {
			mux.Handle(withVersion(r.pattern), s.bindRoute(r))
		}
	}
	return mux
}

// bindRoute returns a handler that refuses the route if the server lacks its service, or the audit log for it.
func (s *Server) bindRoute(r route) http.Handler {
	serve := r.handler.bind(s, max(r.status, http.StatusOK))
	lacksAudit := r.audit != "" && s.services.Audit == nil
	if serve != nil && !lacksAudit {
		return withAudit(r, serve, s.services.Audit)
	}

	err := fmt.Errorf("%w: this server has no service for %s", ErrNotFound, withVersion(r.pattern))
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeReply(w, 0, nil, err) })
}
