package browser

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// The console asks for a token, and offers changes only to those who may make them.
func TestTokens(t *testing.T) {
	integration.Only(t)
	fleet := admintest.New()
	server, err := httpapi.NewServer(fleet, httpapi.Options{Addr: "127.0.0.1:0", Token: "screen read a-token-for-the-screen\neve all a-token-for-eve-only"})
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		server.Shutdown(ctx)
	})
	p := browse(t, "http://"+server.Addr()+"/#/node/b")
	login := func(token string) {
		t.Helper()
		p.await("the question for a token", `document.querySelector('#login input')`)
		p.run(`document.querySelector('#login input').focus(); document.activeElement.value = ''`)
		p.do(chromedp.KeyEvent(token + kb.Enter))
	}
	login("a-token-of-nobody")
	p.await("a refusal", `document.querySelector('#login').innerText.includes('does not accept')`)
	login("a-token-for-the-screen")
	p.await("a node, only to look at", `document.querySelector('[aria-label="If it stopped now"] [data-copy]') && !document.querySelector('[data-path]')`)

	p.run(`sessionStorage.clear()`)
	p.do(chromedp.Reload()) // it waits for the new page
	login("a-token-for-eve-only")
	p.await("a button", `document.querySelector('[data-path="nodes/b/drain"]')`)
	p.run(`document.querySelector('[data-path="nodes/b/drain"]').click()`)
	p.await("a question", `document.activeElement.innerText === 'Cancel' && document.querySelector('dialog').innerText.includes('away from node b')`)
	if slices.Contains(fleet.Called(), "Drain b") {
		t.Error("the node drains before anybody has agreed")
	}
	p.run(`document.querySelector('dialog .yes').click()`)
	p.await("the drain", `!document.querySelector('dialog') && document.querySelector('h1').innerText.includes('draining')`)
	if !slices.Contains(fleet.Called(), "Drain b") {
		t.Errorf("the node got %q", fleet.Called())
	}
	p.run(`location.hash = '#/events'`)
	p.await("who did it", `document.querySelector('[aria-label=Events]').innerText.includes('by eve')`)
	p.check()
}
