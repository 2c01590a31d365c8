package api

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestOperatorsReachEveryCommand tries each documented route that changes something. Whoever adds one must
// open it to operators and have it audited, or name it here.
func TestOperatorsReachEveryCommand(t *testing.T) {
	onlyLocal := []string{"POST /v1/incoming", "POST /v1/starting", "POST /v1/farewell"}
	parameter := regexp.MustCompile(`{\w+}`)
	for path, item := range loadDoc(t).Paths.Map() {
		for method := range item.Operations() {
			r := httptest.NewRequest(method, parameter.ReplaceAllString(path, "x"), nil)
			route, isRead := method+" "+r.URL.Path, method == http.MethodGet
			if err := checkOperatorRequest(Operator{ReadOnly: true}, r); (err == nil) != isRead {
				t.Errorf("%s by a read-only operator: %v", route, err)
			}
			err := checkOperatorRequest(Operator{}, r)
			if (err != nil) != slices.Contains(onlyLocal, route) {
				t.Errorf("%s by an operator: %v", route, err)
			}
			if err == nil && !isRead && findRoute(r).audit == "" {
				t.Errorf("%s is not audited", route)
			}
		}
	}
}

func TestOperatorIsAudited(t *testing.T) {
	source := &fakeSource{}
	r := httptest.NewRequest(http.MethodPut, "/v1/pause", strings.NewReader(`{"reason":"storage"}`))
	NewServer(source.listServices(), nil, slog.New(slog.DiscardHandler)).ServeOperator(Operator{Name: "ann"}, httptest.NewRecorder(), r)
	commands, err := source.List(Query{Limit: 10})
	if err != nil || len(commands.Items) != 1 {
		t.Fatalf("%+v, %v", commands, err)
	}
	if o := commands.Items[0]; o.Order != "pause" || o.User != "ann" || o.From != r.RemoteAddr || o.PID != 0 || o.Error != "" {
		t.Errorf("%+v", o)
	}
}
