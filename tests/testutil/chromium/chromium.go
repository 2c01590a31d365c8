// Package chromium starts a headless browser, for tests of the web UI. It needs
// Debian's package chromium.
//
// Start returns a Browser, which is also a context for the functions of chromedp. Browser.Do
// runs steps in it, and Browser.Errors returns what went wrong in pages until then. The package
// must not import other packages of headroom.
package chromium

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/chromedp/chromedp"
)

// Browser is one tab. Errors collects what goes wrong in it.
type Browser struct {
	context.Context // for the functions of chromedp

	mu     sync.Mutex
	errors []string // guarded by mu
}

// Start starts a browser. It runs until ctx ends or stop is called.
func Start(ctx context.Context, extra ...chromedp.ExecAllocatorOption) (b *Browser, stop func(), err error) {
	path, err := exec.LookPath("chromium")
	if err != nil {
		return nil, nil, fmt.Errorf("install Debian's package chromium: %w", err)
	}
	options := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.ExecPath(path), chromedp.DisableGPU)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not start as root with it
	}
	// Chromium is killed at the end, and then leaves its temporary files behind.
	tmp, err := os.MkdirTemp("", "chromium")
	if err != nil {
		return nil, nil, fmt.Errorf("start chromium: %w", err)
	}
	options = append(options, chromedp.Env("TMPDIR="+tmp))
	ctx, stopBrowser := chromedp.NewExecAllocator(ctx, append(options, extra...)...)
	ctx, stopTab := chromedp.NewContext(ctx)
	b = &Browser{Context: ctx}
	stop = func() { stopTab(); stopBrowser(); _ = os.RemoveAll(tmp) }
	// The browser ends with the context of the first step.
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		stop()
		return nil, nil, fmt.Errorf("start chromium: %w", err)
	}
	go b.followConsole()
	return b, stop, nil
}

// maxSteps is the time for the steps of one Do. Else a test whose element never comes takes
// all the time that the browser has.
const maxSteps = time.Minute

// Do runs steps one after the other.
func (b *Browser) Do(steps ...chromedp.Action[chromedp.Void]) error {
	ctx, cancel := context.WithTimeout(b.Context, maxSteps)
	defer cancel()
	return chromedp.Do(ctx, steps...)
}

// Open loads a page of the web UI, and waits for all its parts. On a busy machine, the web UI first sends a placeholder.
func Open(url string) chromedp.Action[chromedp.Void] {
	awaitPage := chromedp.WaitVisible("footer") // a login link first shows a page without one

	return chromedp.Steps(chromedp.Navigate(url), awaitPage, chromedp.WaitNotPresent("p.pending"), awaitPage)
}

// followConsole collects errors until the browser ends.
func (b *Browser) followConsole() {
	for m, err := range chromedp.Console(b.Context) {
		if err != nil {
			return
		}
		if m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException {
			b.mu.Lock()
			b.errors = append(b.errors, m.Text+" "+m.URL)
			b.mu.Unlock()
		}
	}
}

// Errors returns what the browser reported so far, such as a script that fails or what the
// content policy forbids.
func (b *Browser) Errors() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.errors)
}
