package ui

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"html/template"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

//go:embed pages
var files embed.FS

// Options is what a Server is made from.
type Options struct {
	Client *api.Client // of the agent of this host, or of an operator on another machine
	// ReadOnly shows commands in place of buttons.
	ReadOnly bool
	// IsShared implies ReadOnly, and serves every request without a link. The caller must authenticate them.
	IsShared bool
	// IdleWatts is what an idle host draws; 0: the page gives no kWh.
	IdleWatts float64
	// SourceFlags make a command read the cluster of an assessment.
	SourceFlags []string
	Logger      *slog.Logger
	// LinkUsed is called with the next link when a browser has used one.
	LinkUsed func(path string)
}

// Server answers the browser. Make it with New.
type Server struct {
	opts  Options
	pages map[string]*template.Template

	sessions sessions
	approval approval

	assessment *api.AssessResult // nil: agents are installed

	clusters cache[struct{}, *api.Cluster]
	vmids    atomic.Pointer[display.VMIDs]
	shown    cache[pageKey, page]
	drains   rebootChecks
	recent   recentAnswers
}

// pageTimeout allows for the plan of a large cluster, which takes longest.
const pageTimeout = time.Minute

// New returns a Server, and the path of the first link.
func New(o Options) (*Server, string, error) { return newServer(o, nil) }

func newServer(o Options, assessment *api.AssessResult) (*Server, string, error) {
	o.ReadOnly = o.ReadOnly || o.IsShared || o.Client != nil && o.Client.Operator().ReadOnly
	s := &Server{opts: o, assessment: assessment}
	var err error
	s.pages, err = parsePages(assessment == nil, s.findVMIDs)
	return s, s.sessions.newLink(), err
}

type pageFunc func(*http.Request) (page, error)

// page is what a template shows.
type page struct {
	name  string // of the template
	Title string
	Frame frame
	Body  any

	status   int    // 0: OK
	location string // of another page that is shown instead
}

// IsQuestion reports whether the page has a form that a refresh would erase.
func (p page) IsQuestion() bool { return p.name == "ask" || p.name == "apply" }

// frame is what all pages have around their content.
type frame struct {
	Cluster    *api.Cluster // nil: it is not known
	Hosts      int
	VMs        int
	Containers int
	Alerts     int
	Simulated  bool
	ReadOnly   bool
	Operator   string // whose login or certificate is used; empty: none
	Notice     string
	Section    string // of the navigation
	Platform   string // that an assessment has read; empty: agents answer
	Now        time.Time
}

func (s *Server) newFrame(c *api.Cluster, section string) frame {
	f := frame{Cluster: c, ReadOnly: s.opts.ReadOnly, Section: section, Now: s.findPresent()}
	if s.opts.Client != nil {
		f.Operator = s.opts.Client.Operator().Name
	}
	if c != nil {
		f.Hosts, f.Alerts = len(c.Hosts), len(display.ListAlerts(c))
		f.VMs, f.Simulated = display.CountVMs(c)
		f.Containers = display.CountContainers(c)
	}
	if s.assessment != nil {
		f.Platform = s.assessment.Findings.Platform
	}
	return f
}

func (s *Server) showPage(w http.ResponseWriter, r *http.Request, fn pageFunc) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	p, err := fn(r.WithContext(ctx))
	if err != nil {
		s.showError(w, r, statusOf(err), err)
		return
	}
	if p.location != "" {
		http.Redirect(w, r, p.location, http.StatusSeeOther)
		return
	}
	if s.opts.IsShared {
		p.Frame.Operator, _, _ = r.BasicAuth()
	}
	s.writePage(w, r, p)
}

func (s *Server) writePage(w http.ResponseWriter, r *http.Request, p page) {
	if browser := s.findSession(r); browser != nil {
		p.Frame.Notice = browser.showNotice(r)
	}

	var out bytes.Buffer
	if err := s.pages[p.name].Execute(&out, p); err != nil {
		s.opts.Logger.Error("page not shown", "page", p.name, "err", err)
		http.Error(w, "this page cannot be shown: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(cmp.Or(p.status, http.StatusOK))
	_, _ = w.Write(out.Bytes()) // fails only if the browser is gone
}
