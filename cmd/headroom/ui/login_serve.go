package ui

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/prometheus/exporter-toolkit/web"
	"golang.org/x/net/netutil"
)

const maxConnections = 512

// ServeWithLogins is [http.Server.Serve] for the users of a configuration. It changes the server.
func ServeWithLogins(l net.Listener, server *http.Server, config LoginConfig, log *slog.Logger) error {
	g := &guard{config: config, log: log, sources: sources{byPrefix: map[netip.Prefix]*source{}}}
	server.Handler = g.finishLogin(server.Handler)
	// The toolkit does not export its handler. This runs after it is installed, and before the first connection.
	server.BaseContext = func(net.Listener) context.Context {
		server.Handler = g.beginLogin(server.Handler)
		return context.Background()
	}
	return web.Serve(netutil.LimitListener(l, maxConnections), server, &web.FlagConfig{WebConfigFile: &config.Path}, log)
}

// guard runs before and after the toolkit's check of a password.
type guard struct {
	config  LoginConfig
	log     *slog.Logger
	sources sources
}

// attempt is what beginLogin passes to finishLogin, in the request's context.
type attempt struct {
	version fs.FileInfo
	endTurn func()
}

type attemptKey struct{}

func (g *guard) beginLogin(checkPassword http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := g.sources.find(r.RemoteAddr)
		from.turn.Lock()
		endTurn := sync.OnceFunc(from.turn.Unlock)
		defer endTurn()
		if from.failures.Tokens() < 1 {
			w.Header().Set("Retry-After", fmt.Sprint(failureInterval.Seconds()))
			http.Error(w, "Too many failed logins from your address. Try again in a minute.", http.StatusTooManyRequests)
			return
		}
		version, err := g.config.readVersion()
		if err != nil {
			g.log.Error("all logins are refused", "file", g.config.Path, "err", err)
			http.Error(w, "The logins are not configured. See `journalctl -u headroom-ui`.", http.StatusServiceUnavailable)
			return
		}
		checkPassword.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), attemptKey{}, attempt{version, endTurn})))
		isRefused := w.Header().Get("WWW-Authenticate") != ""
		if user, _, hasPassword := r.BasicAuth(); hasPassword && isRefused {
			from.failures.Allow()
			g.log.Warn("login failed", "user", fmt.Sprintf("%.64s", user), "address", r.RemoteAddr)
		}
	})
}

// finishLogin refuses a request during which the file has changed: the toolkit admits everybody if it reads the file
// while an editor has truncated it.
func (g *guard) finishLogin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a, hasBegun := r.Context().Value(attemptKey{}).(attempt)
		if !hasBegun || !g.config.isAtVersion(a.version) || r.TLS == nil && !g.config.AllowsPlainHTTP {
			http.Error(w, "The web configuration has changed. Try again.", http.StatusServiceUnavailable)
			return
		}
		a.endTurn()
		next.ServeHTTP(w, r)
	})
}
