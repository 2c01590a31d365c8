package ui_test

import (
	"testing"

	"github.com/chromedp/chromedp"

	"headroom/tests/testutil/chromium"
)

// updateWith runs a live update that gets the page with other links at its top.
const updateWith = `async function updateWith(links) {
	const html = await (await realFetch(location.href)).text();
	window.fetch = async () => new Response(html.replace('<main id="main">', '<main id="main">' + links));
	await update();
}
const realFetch = window.fetch.bind(window);
true`

func (tab operatorTab) expectAfterUpdate(links, expression, want string) {
	tab.t.Helper()

	script := "updateWith(`" + links + "`).then(() => String(" + expression + "))"

	got, err := chromedp.Run(tab.browser, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
	if err != nil || got != want {
		tab.t.Errorf("after an update with %s, %s is %q, want %q: %v", links, expression, got, want, err)
	}
}

// checkLiveUpdates types into the page of the rules while it changes.
func checkLiveUpdates(t *testing.T, tab operatorTab) {
	t.Helper()

	const (
		vm, value = `document.forms[0].vm`, `document.forms[0].value`
		focus     = `(document.activeElement.name ?? "") + (document.activeElement.getAttribute("href") ?? "")`
		drain     = `<a id="drain" href="/do/drain">Drain</a>`
		plan      = `<a href="/plan?mine">Plan</a>`
	)

	tab.do(chromium.Open(tab.base+"/rules"), chromedp.WaitVisible("form.rule"))
	tab.evaluate(updateWith)
	tab.do(chromedp.SendKeys(`[name="vm"]`, "web"), chromedp.SendKeys(`[name="value"]`, "db1"))
	tab.evaluate(value + ".setSelectionRange(1, 1), true")

	tab.expectAfterUpdate(drain, `[document.getElementById("drain").text, `+focus+`]`, "Drain,value")
	tab.expectAfterUpdate(plan, "["+vm+".value, "+value+".value, "+value+".selectionStart]", "web,db1,1")

	tab.evaluate(`document.querySelector("main a").focus(), true`)
	tab.expectAfterUpdate(drain+plan, "["+focus+", "+vm+".value]", "/plan?mine,web")
	tab.expectAfterUpdate(drain, "document.activeElement.tagName", "BODY")

	const closed, opened = `<details id="a"></details>`, `<details id="b" open></details>`

	tab.expectAfterUpdate(closed+opened, "(a.open = true, b.open = false)", "false")
	tab.expectAfterUpdate(closed+opened, "[a.open, b.open]", "true,false")
}
