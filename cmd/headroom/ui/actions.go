package ui

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// order is something that an operator can tell the agent to do.
type order struct {
	question func(host, what, to string) string
	// about says what happens then.
	about string
	yes   string
	// takesReason: the form has a field for a reason. takesHost: it has one for a host.
	takesReason, takesHost bool
	bad                    bool // the button is a warning
	// do gives the order and says what came of it.
	do func(ctx context.Context, c *api.Client, f url.Values) (string, error)
}

// orders are by their names in addresses. All are given to the agent of this host.
var orders = map[string]order{
	"drain": {
		question: func(host, _, _ string) string { return "Move all VMs away from " + host + "?" },
		about:    "They leave one after another, and the host accepts no others until you take the order back.",
		yes:      "Empty the host", takesReason: true, bad: true,
		do: func(ctx context.Context, c *api.Client, f url.Values) (string, error) {
			d, err := c.SetDrain(ctx, true, f.Get("reason"))
			return "The host is being emptied: " + words.Count(d.VMs, "VM") + " to go.", err
		},
	},
	"undrain": {
		question: func(host, _, _ string) string { return "Let " + host + " take VMs again?" },
		about:    "The VMs that left do not come back by themselves.",
		yes:      "Take VMs again",
		do: func(ctx context.Context, c *api.Client, _ url.Values) (string, error) {
			_, err := c.SetDrain(ctx, false, "")
			return "The host takes VMs again.", err
		},
	},
	"pause": {
		question: func(_, _, _ string) string { return "Pause migrations in the whole cluster?" },
		about:    "No host begins a migration until you resume. Those that run now finish. Hosts can run short of CPU meanwhile.",
		yes:      "Pause migrations", takesReason: true, bad: true,
		do: func(ctx context.Context, c *api.Client, f url.Values) (string, error) {
			_, err := c.SetPause(ctx, true, f.Get("reason"), 0)
			return "Migrations are paused in the whole cluster.", err
		},
	},
	"resume": {
		question: func(_, _, _ string) string { return "Let the hosts migrate VMs again?" },
		about:    "All hosts learn it within seconds.",
		yes:      "Resume migrations",
		do: func(ctx context.Context, c *api.Client, _ url.Values) (string, error) {
			_, err := c.SetPause(ctx, false, "", 0)
			return "Migrations are allowed again.", err
		},
	},
	"migrate": {
		question: func(host, what, to string) string {
			if to != "" {
				return fmt.Sprintf("Move %s from %s to %s now?", what, host, to)
			}
			return fmt.Sprintf("Move %s away from %s now?", what, host)
		},
		about: "It goes on running, except for a moment at the end. The other host must have room for it.",
		yes:   "Move it now", takesHost: true,
		do: func(ctx context.Context, c *api.Client, f url.Values) (string, error) {
			reply, err := c.Migrate(ctx, f.Get("what"), f.Get("to"))
			return fmt.Sprintf("%s moves to %s.", f.Get("what"), reply.To), err
		},
	},
	"approve": {
		question: func(_, _, _ string) string { return "Approve this move?" },
		about:    "The agent checks once more that it is worth it and that a host has room. Then the VM moves.",
		yes:      "Approve",
		do:       answerDecision(true, "%s moves within seconds, if that is still worth it."),
	},
	"reject": {
		question: func(_, _, _ string) string { return "Reject this move?" },
		about:    "The VM stays where it is for a while, even if the host runs short of CPU.",
		yes:      "Reject", bad: true,
		do: answerDecision(false, "%s stays where it is."),
	},
}

func answerDecision(approve bool, text string) func(context.Context, *api.Client, url.Values) (string, error) {
	return func(ctx context.Context, c *api.Client, f url.Values) (string, error) {
		reply, err := c.Answer(ctx, f.Get("what"), approve)
		return fmt.Sprintf(text, reply.VMName), err
	}
}

// orderLink returns the address of the question before an order. what is a VM or a
// decision, and to a host; both may be empty.
func orderLink(name, what, to string) string {
	q := url.Values{}
	if what != "" {
		q.Set("what", what)
	}
	if to != "" {
		q.Set("to", to)
	}
	if len(q) == 0 {
		return "/do/" + name
	}
	return "/do/" + name + "?" + q.Encode()
}

// askBody is the question before an order.
type askBody struct {
	Question, About, Yes    string
	What, To                string
	TakesReason, Bad        bool
	Hosts                   []string // to choose from; empty: there is no choice
	Problem                 string   // why the order failed
	Decision                *api.Decision
	DecisionLink, OwnedHost string
}

func (s *Server) showQuestion(r *http.Request) (page, error) { return s.newQuestion(r, nil) }

// newQuestion returns the page that asks before an order. problem is why the order has
// failed, if it was given already.
func (s *Server) newQuestion(r *http.Request, problem error) (page, error) {
	o, ok := orders[r.PathValue("action")]
	if !ok {
		return page{}, fmt.Errorf("%w: there is no order %s", api.ErrNotFound, r.PathValue("action"))
	}
	c, err := s.clusters.get(r.Context(), 0)
	if err != nil {
		return page{}, err
	}
	what, to := r.FormValue("what"), r.FormValue("to")
	body := askBody{Question: o.question(c.AskedBy, what, to), About: o.about, Yes: o.yes,
		What: what, To: to, TakesReason: o.takesReason, Bad: o.bad, OwnedHost: c.AskedBy}
	if problem != nil {
		body.Problem = problem.Error()
	}
	for _, h := range c.Hosts {
		if o.takesHost && !h.Self && h.Status == "alive" {
			body.Hosts = append(body.Hosts, h.Name)
		}
	}
	if what != "" && !o.takesHost {
		d, err := s.opts.Client.Decision(r.Context(), what)
		if err != nil {
			return page{}, err
		}
		body.Decision, body.DecisionLink = &d, decisionLink(c.AskedBy, d.ID)
	}
	return page{name: "ask", Title: body.Question, Frame: s.newFrame(c, ""), Body: body}, nil
}

// giveOrder does what the operator has confirmed, and shows the cluster with what came of
// it.
func (s *Server) giveOrder(w http.ResponseWriter, r *http.Request) {
	o, ok := orders[r.PathValue("action")]
	if err := r.ParseForm(); err != nil || !ok {
		s.showError(w, r, http.StatusBadRequest, fmt.Errorf("this order is not known: %s", r.PathValue("action")))
		return
	}
	text, err := o.do(r.Context(), s.opts.Client, r.PostForm)
	if err != nil {
		p, errPage := s.newQuestion(r, err)
		if errPage != nil {
			s.showError(w, r, statusOf(err), err)
			return
		}
		s.writePage(w, statusOf(err), p)
		return
	}
	s.mu.Lock()
	s.notice = notice{text, time.Now().Add(noticeTime)}
	s.mu.Unlock()
	s.clusters.forget()
	http.Redirect(w, r, "/", http.StatusSeeOther)
}
