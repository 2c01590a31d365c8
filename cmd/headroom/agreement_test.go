//go:build !race

package main

import (
	"context"
	"flag"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/charmbracelet/x/ansi"

	"headroom/agent/api"
	"headroom/cmd/headroom/top"
	"headroom/cmd/headroom/ui"
	"headroom/tests/proxmox"
	"headroom/tests/sites"
	"headroom/tests/sites/agreement"
	"headroom/tests/testutil/require"
)

var (
	agreementFirst = flag.Uint64("agreement.first", 1, "the first `seed` of TestAgreement")
	agreementSites = flag.Uint64("agreement.sites", 12, "`number` of sites of TestAgreement")
)

// TestAgreement plays random sites with the real commands, the web UI and top.
// It is not in the table of tests/sites, because no other package can import these front ends.
func TestAgreement(t *testing.T) {
	require.Time(t)
	t.Setenv("XDG_STATE_HOME", t.TempDir())

	for seed := *agreementFirst; seed < *agreementFirst+*agreementSites; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()

			site := agreement.Draw(seed)
			t.Log(&site)
			play := sites.PlayAgreement
			if site.Platform == agreement.Proxmox {
				play = proxmox.PlayAgreement
			}
			result := play(t, &site, frontEnds{t})

			for figure, findings := range result.Findings {
				t.Errorf("%s:\n%s", figure, strings.Join(findings, "\n"))
			}
		})
	}
}

// frontEnds implements agreement.Console.
type frontEnds struct{ t *testing.T }

func (frontEnds) RunCommand(client *api.Client, command string) (string, int) {
	return runAsOperator(client, command)
}

var markupPattern = regexp.MustCompile(`(?s)<svg.*?</svg>|<head>.*?</head>|<[^>]*>`)

func (f frontEnds) ReadPage(client *api.Client, path string) string {
	server, link, err := ui.New(ui.Options{Client: client, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		f.t.Fatal(err)
	}

	login := httptest.NewRecorder()
	server.Handler().ServeHTTP(login, httptest.NewRequest(http.MethodGet, "http://localhost"+link, nil))

	request := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	request.AddCookie(login.Result().Cookies()[0])
	reply := httptest.NewRecorder()
	server.Handler().ServeHTTP(reply, request)

	return html.UnescapeString(markupPattern.ReplaceAllString(reply.Body.String(), " "))
}

func (f frontEnds) ReadTop(client *api.Client) string {
	return ansi.Strip(top.RenderOnce(context.Background(), client, 200, 50))
}
