// Package rest calls a manager's HTTP API, and caches the responses. Begin at Client.
// It knows no manager, and must not import one.
package rest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	// Timeout bounds a call. A manager under load takes seconds.
	Timeout = 30 * time.Second
	// maxAnswer bounds an answer, in bytes.
	maxAnswer = 32 << 20
)

// Client sends each request once: Go's transport repeats only those that change nothing.
type Client struct {
	Transport http.RoundTripper
	// URL begins the address of each request.
	URL string
}

// Answer is what came of a request.
type Answer struct {
	Status int
	Reason string // the text after the number in the status line
	Body   []byte
}

// Call sends a request. It follows no redirect. Each answer is a result, whatever its status.
func (c *Client) Call(ctx context.Context, method, path string, header http.Header, body string) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return c.CallWithoutTimeout(ctx, method, path, header, body)
}

// CallWithoutTimeout is Call for a caller that must know when the manager has stopped working on a request.
func (c *Client) CallWithoutTimeout(ctx context.Context, method, path string, header http.Header, body string) (Answer, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, strings.NewReader(body))
	if err != nil {
		return Answer{}, err
	}
	maps.Copy(request.Header, header)
	// On a connection that the server has just closed, an order would fail with an unknown outcome.
	request.Close = method != http.MethodGet
	if idle, ok := c.Transport.(interface{ CloseIdleConnections() }); ok && request.Close {
		idle.CloseIdleConnections()
	}
	response, err := c.Transport.RoundTrip(request)
	if err != nil {
		return Answer{}, err
	}
	defer response.Body.Close()
	out := Answer{Status: response.StatusCode}
	_, out.Reason, _ = strings.Cut(response.Status, " ")
	if out.Body, err = io.ReadAll(io.LimitReader(response.Body, maxAnswer+1)); len(out.Body) > maxAnswer {
		err = fmt.Errorf("the answer has more than %d MiB", maxAnswer>>20)
	}
	return out, err
}

// Error is an answer that says no.
type Error struct {
	Status int
	Text   string
}

// maxErrorText bounds what is quoted of a manager, in characters.
const maxErrorText = 500

func (e *Error) Error() string {
	return fmt.Sprintf("%.*s", maxErrorText, strings.Join(strings.Fields(e.Text), " "))
}

// StatusOf returns the status of the answer that an error stands for; 0 if there was none.
func StatusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return 0
}

// WasNotSent reports whether a request failed before anything was sent.
func WasNotSent(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial"
}
