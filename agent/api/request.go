package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const maxRequestBytes = 64 << 10

// withVersion makes "GET /v1/path" of "GET /path".
func withVersion(route string) string { return strings.Replace(route, " /", " /"+Version+"/", 1) }

// emptyIfNil replaces a nil list by an empty one, so that JSON has [] and not null.
func emptyIfNil[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// parseSeconds reads a number of seconds from the query.
func parseSeconds(r *http.Request, name string, defaultValue time.Duration) (time.Duration, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return defaultValue, nil
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || !(v >= 0 && v <= maxHistory.Seconds()) {
		return 0, fmt.Errorf("%w: %s %q: give seconds from 0 to %.0f", ErrInvalid, name, text, maxHistory.Seconds())
	}
	return time.Duration(v * float64(time.Second)), nil
}

// decodeBody reads a request's body. Unknown fields are an error.
func decodeBody[T any](r *http.Request) (T, error) {
	var v T
	decoder := json.NewDecoder(r.Body)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&v); err != nil {
		return v, fmt.Errorf("%w: body: %w", ErrInvalid, err)
	}
	return v, nil
}

// writeReply writes v, or a Problem if err is not nil.
func writeReply(w http.ResponseWriter, status int, v any, err error) {
	body := []byte(nil)
	if err == nil {
		body, err = json.Marshal(v)
	}
	if err != nil {
		p := newProblem(err)
		status, body = p.Status, p.encode()
	}
	writeBody(w, status, body)
}

func writeBody(w http.ResponseWriter, status int, body []byte) {
	contentType := "application/json"
	if status/100 != 2 {
		contentType = problemType
	}
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n')) // fails only if the client is gone
}
