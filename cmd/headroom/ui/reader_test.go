package ui_test

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"headroom/tests/testutil/chromium"
)

// readThroughUpdates opens, scrolls, focuses and types into all that a page offers. It runs two updates, selects text,
// and runs two more. It returns what has changed for the reader.
const readThroughUpdates = `(async () => {
	const all = (selector) => [...document.querySelectorAll(selector)];
	const wide = () => all("main *").filter((e) => e.scrollWidth > e.clientWidth && /auto|scroll/.test(getComputedStyle(e).overflowX));

	for (const details of all("details")) details.open = true;
	for (const list of all("form select")) list.selectedIndex = list.options.length - 1;
	for (const field of all("form input[list]")) field.value = "typed";
	for (const e of wide()) e.scrollLeft = 20;
	all("main summary, main figure, main td a").at(-1)?.focus();
	scrollTo(0, 120);

	const describe = () => ({
		closed: all("details:not([open])").map((e) => e.id),
		fields: all("form select, form input[list]").map((e) => e.value),
		sideways: wide().map((e) => e.scrollLeft > 0),
		focus: nameElement(document.activeElement),
		scroll: scrollY,
		selection: String(getSelection()),
	});

	const changes = [];
	const updateTwice = async () => {
		const before = describe();
		await update();
		await update();

		const after = describe();
		for (const key in before) {
			const [was, is] = [JSON.stringify(before[key]), JSON.stringify(after[key])];
			if (was !== is) changes.push(key + ": " + was + " became " + is);
		}
	};

	let updates = 0;
	addEventListener("pageupdate", () => updates++);
	await updateTwice();
	if (updates < 2) changes.push("there were only " + updates + " updates");

	getSelection().selectAllChildren(document.querySelector("h1"));
	await updateTwice();

	return changes.join("; ");
})()`

func TestUpdatesLeaveTheReaderAlone(t *testing.T) {
	t.Parallel()

	browser := startBrowser(t)
	c := startCluster(t)
	base, link := serve(t, c, false)
	tab := operatorTab{t, browser, base}

	cluster, err := c.Hosts[0].Client.Cluster(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}

	tab.do(chromium.Open(link), chromedp.EmulateViewport(390, 500))

	for _, path := range []string{
		"/", "/problems", "/incidents", "/vms", "/vms/web1", "/plan", "/rules", "/migrations", "/room", "/report",
		"/hosts/hv1", "/hosts/hv1/decisions/" + cluster.Hosts[0].Overview.Decision.ID,
	} {
		tab.do(chromium.Open(base + path))
		waitFor(t, path+" is complete", func() bool {
			return tab.evaluate(`!document.title.startsWith("Loading") && !document.querySelector("p.pending")`)
		})

		changes, err := chromedp.Run(browser, chromedp.Evaluate[string](readThroughUpdates, chromedp.EvalAwaitPromise))
		if err != nil || changes != "" {
			t.Errorf("%s: %s: %v", path, changes, err)
		}
	}

	checkHistoryLinks(t, tab)
}

// checkHistoryLinks follows a chart's link without a tab stop for it, and taps on one.
func checkHistoryLinks(t *testing.T, tab operatorTab) {
	t.Helper()

	const tapTwice = `const link = document.querySelector("#cpu .timeline > a"), followed = [];
		addEventListener("click", (e) => { followed.push(!e.defaultPrevented); e.preventDefault(); });
		for (const _ of [1, 2]) link.dispatchEvent(new PointerEvent("click", { pointerType: "touch", bubbles: true, cancelable: true }));
		String(followed) === "false,true"`

	tab.do(chromium.Open(tab.base + "/history/vms/web1?last=1h"))
	tab.expectTrue(`!document.querySelector(".timeline a:not([tabindex='-1'])")`, "the number of tab stops")
	tab.expectTrue(`!!document.querySelector("#present a[href='/hosts/hv1']")`, "the link to the host")
	tab.expectTrue(tapTwice, "the effect of two taps")

	tab.do(chromedp.SendKeys("#cpu", "\r"))
	waitForPage(t, "Enter leads to the diagnosis", func() bool {
		address, err := chromedp.Run(tab.browser, chromedp.Evaluate[string]("location.pathname"))
		return err == nil && strings.HasSuffix(address, "/why")
	})
}
