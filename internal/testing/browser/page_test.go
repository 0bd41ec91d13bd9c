package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	protocol "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// patience limits each wait for the page. It only ends a test that has failed.
const patience = 90 * time.Second

const wide, high = 1360, 860 // the window, if nothing else is wanted

// page is an open page of a browser.
type page struct {
	t   *testing.T
	ctx context.Context

	mu     sync.Mutex
	errors []string // of its scripts, and violations of its policy
}

// browse opens a page in Chromium. Without Chromium the test is skipped, except in CI.
func browse(t *testing.T, url string) *page {
	t.Helper()
	p, err := launch(t)
	if err != nil {
		// Chromium sometimes crashes in getenv while its threads start, before it has seen any page. It gets one more try.
		t.Logf("the first start of Chromium has failed: %v", err)
		p, err = launch(t)
	}
	if err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	p.look(wide, high, "dark")
	p.do(chromedp.Navigate(url))
	return p
}

// launch starts Chromium with an empty page.
func launch(t *testing.T) (*page, error) {
	allocator, cancel := chromedp.NewExecAllocator(t.Context(),
		chromedp.ExecPath(program(t)), chromedp.Headless, chromedp.NoSandbox, chromedp.DisableGPU, chromedp.NoFirstRun,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("hide-scrollbars", true))
	t.Cleanup(cancel)
	ctx, cancel := chromedp.NewContext(allocator)
	t.Cleanup(cancel)
	p := &page{t: t, ctx: ctx}
	return p, chromedp.Listen(ctx, p.event)
}

func program(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	if os.Getenv("CI") != "" {
		t.Fatal("there is no Chromium: .ci/run installs it")
	}
	t.Skip("there is no Chromium: install the package chromium to run this test")
	return ""
}

func (p *page) event(event any) {
	text := ""
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		text = e.ExceptionDetails.Text
		if thrown := e.ExceptionDetails.Exception; thrown != nil {
			text += " " + thrown.Description
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError && e.Entry.Source != log.EntrySourceNetwork { // a node that is down is no error of the page
			text = e.Entry.Text
		}
	}
	if text != "" {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.errors = append(p.errors, text)
	}
}

// check fails the test if the page's scripts had errors.
func (p *page) check() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.errors) > 0 {
		p.t.Errorf("the page had errors:\n%s", strings.Join(p.errors, "\n"))
	}
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		p.fail(err)
	}
}

func (p *page) fail(err error) {
	p.t.Helper()
	text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
	p.check()
	p.t.Fatalf("%v\nthe page shows:\n%s", err, text)
}

func (p *page) run(script string) {
	p.t.Helper()
	p.do(chromedp.Evaluate[chromedp.Void](script))
}

// await waits until an expression in JavaScript is true on the page. It may fail while elements are missing.
func (p *page) await(what, expression string) {
	p.t.Helper()
	expression = fmt.Sprintf("(() => { try { return Boolean(%s) } catch { return false } })()", expression)
	for began := time.Now(); ; {
		switch ok, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](expression)); {
		case err != nil:
			p.fail(fmt.Errorf("%s: %w", what, err))
		case ok:
			p.t.Logf("%s, after %.1f s", what, time.Since(began).Seconds())
			return
		case time.Since(began) > patience:
			p.fail(fmt.Errorf("%s: not after %s", what, patience))
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// look sets the size of the window, and the color scheme.
func (p *page) look(width, height int64, scheme string) {
	p.t.Helper()
	size := emulation.SetDeviceMetricsOverrideParams{Width: width, Height: height, DeviceScaleFactor: 1.5, Mobile: width < 600}
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}, {Name: "prefers-reduced-motion", Value: "reduce"}}}
	if _, err := chromedp.Call(p.ctx, emulation.SetDeviceMetricsOverride, size); err != nil {
		p.fail(err)
	}
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, media); err != nil {
		p.fail(err)
	}
}

// picture writes a picture of the page, if pictures are wanted.
func (p *page) picture(name string, width, height int64, scheme string) {
	p.t.Helper()
	folder := os.Getenv("RAFTFLEET_PICTURES")
	if folder == "" {
		return
	}
	p.look(width, height, scheme)
	time.Sleep(600 * time.Millisecond) // bars move to their new length
	quality := int64(60)
	shot, err := chromedp.Call(p.ctx, protocol.CaptureScreenshot, protocol.CaptureScreenshotParams{Format: "webp", Quality: &quality})
	if err == nil {
		err = os.WriteFile(filepath.Join(folder, name+".webp"), shot.Data, 0o644)
	}
	if err != nil {
		p.fail(err)
	}
	p.look(wide, high, "dark")
}
