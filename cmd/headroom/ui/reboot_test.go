package ui_test

import (
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/ui"
	"headroom/tests/proxmox"
)

// offlineTab is an operator's browser. It needs no network, so it also works in virtual time.
type offlineTab struct {
	handler http.Handler
	cookie  *http.Cookie
}

func openOfflineTab(t *testing.T, client *api.Client) offlineTab {
	server, link, err := ui.New(ui.Options{Client: client, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}

	tab, reply := offlineTab{handler: server.Handler()}, httptest.NewRecorder()
	tab.handler.ServeHTTP(reply, httptest.NewRequest(http.MethodGet, "http://localhost"+link, nil))
	tab.cookie = reply.Result().Cookies()[0]
	return tab
}

var pageMarkup = regexp.MustCompile(`(?s)<svg.*?</svg>|<head>.*?</head>|<header.*?</header>|<[^>]*>`)

// readText returns the words of a page without its charts. With a form, it confirms an action.
func (tab offlineTab) readText(path string, form url.Values) string {
	request := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	if form != nil {
		request = httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader(form.Encode()))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return tab.readAnswer(request)
}

func (tab offlineTab) readAnswer(request *http.Request) string {
	request.AddCookie(tab.cookie)

	reply := httptest.NewRecorder()
	tab.handler.ServeHTTP(reply, request)
	return strings.Join(strings.Fields(html.UnescapeString(pageMarkup.ReplaceAllString(reply.Body.String(), " "))), " ")
}

func TestDrainedHostPageSaysWhetherItMayReboot(t *testing.T) {
	proxmox.RunManualCluster(t, func(client *api.Client) {
		tab := openOfflineTab(t, client)
		expectVerdict := func(node, pattern string) {
			page := tab.readText("/hosts/"+node, nil)
			if !regexp.MustCompile(pattern).MatchString(page) || strings.Contains(page, "--leave-to-ha") {
				t.Errorf("the page of %s does not match %q, or asks for a flag: %.600s", node, pattern, page)
			}
		}
		beginDrain := func(node string) {
			tab.readText("/do/drain", url.Values{"on": {node}, "flag": {"restart-containers"}})
		}

		beginDrain("pve1")
		time.Sleep(5 * time.Minute)
		expectVerdict("pve1", "pve1 may be rebooted")

		beginDrain("pve2")
		time.Sleep(5 * time.Minute)
		expectVerdict("pve2", "do not reboot pve2: [^.]*quorum")
		expectVerdict("pve1", "do not reboot pve1: [^.]*quorum")
	})
}
