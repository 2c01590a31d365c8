package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// Problem is the body of every answer that is not 2xx, as RFC 9457 defines it. Title is the
// text of the status, and Detail says what was wrong and what to do.
type Problem struct {
	Title  string `json:"title"` // the text of the status
	Status int    `json:"status"`
	Detail string `json:"detail"` // what was wrong, and what to do
}

const problemType = "application/problem+json"

// Errors of the server itself.
var (
	errMethod    = errors.New("wrong method")
	errBusy      = errors.New("too many concurrent requests")
	errReadOnly  = errors.New("you have read-only access")
	errOnlyLocal = errors.New("possible only on the host itself")
)

func newProblem(err error) Problem {
	status := http.StatusInternalServerError
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		status = http.StatusRequestEntityTooLarge
	case errors.Is(err, errMethod):
		status = http.StatusMethodNotAllowed
	case errors.Is(err, errReadOnly), errors.Is(err, errOnlyLocal):
		status = http.StatusForbidden
	case errors.Is(err, errBusy):
		status = http.StatusServiceUnavailable
	case errors.Is(err, ErrNoPeer):
		status = http.StatusBadGateway
	case errors.Is(err, ErrNotFound):
		status = http.StatusNotFound
	case errors.Is(err, ErrConflict):
		status = http.StatusConflict
	case errors.Is(err, ErrInvalid):
		status = http.StatusBadRequest
	}
	return Problem{Title: http.StatusText(status), Status: status, Detail: err.Error()}
}

func (p Problem) encode() []byte {
	body, err := json.Marshal(p)
	if err != nil {
		panic(err) // two strings and a number can always be encoded
	}
	return body
}

// errorOfStatus is the inverse of newProblem, for the client. It returns nil for a status
// that stands for no error of this package.
func errorOfStatus(status int) error {
	switch status {
	case http.StatusNotFound:
		return ErrNotFound
	case http.StatusConflict, http.StatusServiceUnavailable:
		return ErrConflict
	case http.StatusBadGateway:
		return ErrNoPeer
	case http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge:
		return ErrInvalid
	}
	return nil
}

// answerUnknown makes requests for which mux has no route fail with a Problem.
func answerUnknown(mux *http.ServeMux) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler, route := mux.Handler(r)
		if route != "" {
			mux.ServeHTTP(w, r)
			return
		}
		plain := replyWriter{header: http.Header{}}
		handler.ServeHTTP(&plain, r)
		err := fmt.Errorf("%w: no %s in version %s of this interface; see /%s/openapi.yaml", ErrNotFound, r.URL.Path, Version, Version)
		if plain.status == http.StatusMethodNotAllowed {
			allowed := plain.header.Get("Allow")
			w.Header().Set("Allow", allowed)
			err = fmt.Errorf("%w: %s allows %s", errMethod, r.URL.Path, allowed)
		}
		writeReply(w, 0, nil, err)
	})
}
