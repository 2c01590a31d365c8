package api

import (
	"context"
	"net/http"
	"reflect"
	"time"
)

// handler answers a route. Its constructors take a function of S, which is the part of the source that the route needs.
type handler struct {
	// bind returns nil if the server lacks what the route needs.
	bind              func(s *Server, status int) http.Handler
	request, response reflect.Type // of the bodies; nil: none, or any
	isRequestOptional bool
	contentType       string // of the response; empty: JSON
}

func answerRequest[S, Response any](answer func(S, *http.Request) (Response, error)) handler {
	bind := func(s *Server, status int) http.Handler {
		source, isImplemented := s.source.(S)
		if !isImplemented {
			return nil
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response, err := answer(source, r)
			writeReply(w, status, response, err)
		})
	}
	return handler{bind: bind, response: reflect.TypeFor[Response]()}
}

func answerValue[S, Response any](get func(S) Response) handler {
	return answerRequest(func(s S, _ *http.Request) (Response, error) { return get(s), nil })
}

func answerItems[S, Item any](list func(S) []Item) handler {
	return answerValue(func(s S) List[Item] { return newList(list(s)) })
}

func answerCall[S, Response any](call func(S, context.Context) (Response, error)) handler {
	return answerRequest(func(s S, r *http.Request) (Response, error) { return call(s, r.Context()) })
}

// answerParsed answers with the error of parse, or passes its result on.
func answerParsed[S, Input, Response any](parse func(*http.Request) (Input, error), answer func(S, *http.Request, Input) (Response, error)) handler {
	return answerRequest(func(s S, r *http.Request) (none Response, _ error) {
		input, err := parse(r)
		if err != nil {
			return none, err
		}
		return answer(s, r, input)
	})
}

func answerBody[S, Body, Response any](answer func(S, *http.Request, Body) (Response, error)) handler {
	h := answerParsed(decodeBody[Body], answer)
	h.request = reflect.TypeFor[Body]()
	return h
}

// withContext adapts a method that needs only the context of the request.
func withContext[S, Input, Response any](call func(S, context.Context, Input) (Response, error)) func(S, *http.Request, Input) (Response, error) {
	return func(s S, r *http.Request, input Input) (Response, error) { return call(s, r.Context(), input) }
}

// withOptionalBody describes a body that the handler decodes itself.
func withOptionalBody[Body any](h handler) handler {
	h.request = reflect.TypeFor[Body]()
	h.isRequestOptional = true
	return h
}

// answerRaw is for a handler that writes the response itself.
func answerRaw(contentType string, response reflect.Type, bind func(*Server) http.Handler) handler {
	return handler{contentType: contentType, response: response, bind: func(s *Server, _ int) http.Handler { return bind(s) }}
}

// parseBack returns a parser of the parameter back_s.
func parseBack(defaultValue time.Duration) func(*http.Request) (time.Duration, error) {
	return func(r *http.Request) (time.Duration, error) { return parseSeconds(r, "back_s", defaultValue) }
}
