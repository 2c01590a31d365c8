// Package api is the agent's local socket: HTTP and JSON over a unix socket, for the
// command line and for an operator's own tools.
//
// There is one file for each group of requests, such as status.go, vms.go and migrations.go. Each has
// the interface that the agent implements, the types on the wire, the routes, and the methods of Client.
// To add the data behind a new command, add these four to one file. A route (route.go) declares its access and its
// audit name. `make openapi` generates openapi.yaml from the routes, and from the types with their comments.
//
// Requests are answered from memory, so `headroom status` answers while a migration runs and while libvirtd is down. Old decisions and
// migrations are read from disk. A dry run of a planning round (GET /v1/plan) and cluster-wide queries, such as GET /v1/cluster,
// wait for other hosts. Reader answers what other hosts ask.
//
// Whoever can open the socket may migrate VMs. It has mode 0660 and belongs to one group. A second socket
// gives the members of ReadersGroup read-only access.
// The package has no listener on a network address: the agent passes the requests of operators
// on other machines to Server.ServeOperator, once the mesh has verified their certificates.
//
// Server.Serve owns the listener and its connections. Shutdown ends them all, event
// streams too, and waits.
//
// Of the agent the package imports only names, and it imports neither planner, mesh nor bpf: its
// types are what an operator reads, and must not change with the others.
package api
