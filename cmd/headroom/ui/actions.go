package ui

import (
	"fmt"
	"net/http"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/order"
)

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
	o, ok := order.ByName[order.Name(r.PathValue("action"))]
	if !ok {
		return page{}, fmt.Errorf("%w: there is no order %s", api.ErrNotFound, r.PathValue("action"))
	}
	c, err := s.clusters.get(r.Context(), 0)
	if err != nil {
		return page{}, err
	}
	what, to := r.FormValue("what"), r.FormValue("to")
	body := askBody{Question: o.Question(c.AskedBy, order.Arguments{What: what, To: to}), About: o.About, Yes: o.Yes,
		What: what, To: to, TakesReason: o.TakesReason, Bad: o.IsRisky, OwnedHost: c.AskedBy}
	if problem != nil {
		body.Problem = problem.Error()
	}
	if o.TakesHost {
		body.Hosts = order.ListDestinations(c)
	}
	if what != "" && !o.TakesHost {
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
	o, ok := order.ByName[order.Name(r.PathValue("action"))]
	if err := r.ParseForm(); err != nil || !ok {
		s.showError(w, r, http.StatusBadRequest, fmt.Errorf("this order is not known: %s", r.PathValue("action")))
		return
	}
	form := r.PostForm
	text, err := o.Give(r.Context(), s.opts.Client, order.Arguments{What: form.Get("what"), To: form.Get("to"), Reason: form.Get("reason")})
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
