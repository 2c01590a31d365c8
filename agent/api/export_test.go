package api

import "net/http"

// ListUnservedRoutes returns the patterns of the routes whose interface the source does not implement.
func (s *Server) ListUnservedRoutes() (patterns []string) {
	for _, r := range listRoutes() {
		if r.handler.bind(s, http.StatusOK) == nil {
			patterns = append(patterns, r.pattern)
		}
	}
	return patterns
}
