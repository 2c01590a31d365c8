package api

import (
	"context"
	"net/http"
	"strings"
	"time"
)

// Silence keeps matching problems from notifying and alerting. They stay listed. Code, Host and Subject identify it.
type Silence struct {
	Code string `json:"code"`
	// Host is a name or an ID. An empty Host or Subject matches all.
	Host    string `json:"host,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Reason and Until are required, except to remove a silence.
	Reason string    `json:"reason,omitempty"`
	Until  time.Time `json:"until,omitzero"`
}

// Covers reports whether a problem matches the silence's code, host and subject.
func (s Silence) Covers(p HealthProblem) bool {
	coversHost := s.Host == "" || strings.EqualFold(s.Host, p.Host) || s.Host == p.HostID
	return s.Code == p.Code && coversHost && (s.Subject == "" || s.Subject == p.Subject)
}

// Scope says which problems the silence covers.
func (s Silence) Scope() string {
	text := s.Code
	if s.Host != "" {
		text += " on " + s.Host
	}
	if s.Subject != "" {
		text += " with subject " + s.Subject
	}
	return text
}

// silenceSource is a Source whose problems can be silenced.
type silenceSource interface {
	AddSilence(Silence) (Health, error)
	RemoveSilence(Silence) (Health, error)
}

func addSilenceRoutes(mux *http.ServeMux, s silenceSource) {
	withSilence := func(apply func(Silence) (Health, error)) func(*http.Request) (any, error) {
		return func(r *http.Request) (any, error) {
			silence, err := decodeBody[Silence](r)
			if err != nil {
				return nil, err
			}
			return apply(silence)
		}
	}
	handle(mux, "POST /health/silences", withSilence(s.AddSilence))
	handle(mux, "POST /health/silences/delete", withSilence(s.RemoveSilence))
}

// AddSilence adds or replaces a silence on one host. Hosts do not pass it on.
func (c *Client) AddSilence(ctx context.Context, s Silence) (Health, error) {
	return sendOrder[Health](ctx, c, http.MethodPost, "/health/silences", s)
}

// RemoveSilence removes a silence from one host.
func (c *Client) RemoveSilence(ctx context.Context, s Silence) (Health, error) {
	return sendOrder[Health](ctx, c, http.MethodPost, "/health/silences/delete", s)
}
