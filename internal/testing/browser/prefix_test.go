package browser

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestTheConsoleUnderAPathPrefix(t *testing.T) {
	integration.Only(t)
	server, err := httpapi.NewServer(admintest.New(), httpapi.Options{Token: "a-token-for-eve-only"})
	if err != nil {
		t.Fatal(err)
	}
	prefixes := http.NewServeMux()
	for _, prefix := range []string{"/one", "/two"} {
		prefixes.Handle(prefix+"/", http.StripPrefix(prefix, server.Handler()))
	}
	proxy := httptest.NewServer(prefixes)
	t.Cleanup(func() { server.Shutdown(t.Context()); proxy.Close() })
	p := browse(t, proxy.URL+"/one/#/node/b")
	p.await("the question for a token", `document.querySelector('#login input')`)
	p.run(`document.querySelector('#login input').focus()`)
	p.do(chromedp.KeyEvent("a-token-for-eve-only" + kb.Enter))
	p.await("a command with the prefix", `document.querySelector('[data-copy^="fleetctl --addr `+proxy.URL+`/one "]')`)
	p.run(`document.querySelector('[data-path="nodes/b/drain"]').click()`)
	p.await("a question", `document.querySelector('dialog .yes')`)
	p.run(`document.querySelector('dialog .yes').click()`)
	p.await("the drain", `!document.querySelector('dialog') && document.querySelector('h1').innerText.includes('draining')`)

	p.do(chromedp.Navigate(proxy.URL + "/two/"))
	p.await("that the token is not sent to another fleet", `location.pathname === '/two/' && document.querySelector('#login input')`)
	p.check()
}
