package browser

import (
	"encoding/json"
	"fmt"
	"net/url"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
)

// lookInside shows states and runs queries in the fleet of TestConsole.
func lookInside(p *page, c *httpapi.Client) {
	p.t.Helper()
	ctx := p.t.Context()
	item, _ := json.Marshal(map[string]string{"key": "m8", "value": hostile})
	for name, item := range map[string][]byte{hostile: item, "stock/bolts": []byte(`{"key": "m8", "value": "1200 in aisle 4"}`)} {
		if _, err := c.Call(ctx, httpapi.Operation{Group: name, Name: "put", Argument: item}, ""); err != nil {
			p.t.Fatal(err)
		}
	}
	const beyondFloats = "9007199254740993"
	if err := c.AddGroup(ctx, "large", "counter", 3, false); err != nil {
		p.t.Fatal(err)
	}
	if _, err := c.Call(ctx, httpapi.Operation{Group: "large", Name: "add", Argument: []byte(beyondFloats)}, ""); err != nil {
		p.t.Fatal(err)
	}
	open := func(name string) {
		p.run(fmt.Sprintf("location.hash = '#/group/%s'", url.PathEscape(name)))
		const opened = `document.querySelector('h1 .name').innerText === %q && document.querySelector('#query select')`
		p.await("a group", fmt.Sprintf(opened, name))
		p.run(`document.querySelector('#read-state').click()`)
	}
	open("large")
	p.await("all digits of a state", fmt.Sprintf(`document.querySelector('[aria-label=State] pre').innerText.includes(%q)`, beyondFloats))

	open(hostile)
	p.await("a state with HTML, as text", `JSON.parse(document.querySelector('[aria-label=State] pre').innerText).items[0].value.startsWith('<img')`)

	open("stock/bolts")
	p.run(`{ const s = document.querySelector('#query select'); s.value = 'get'; s.dispatchEvent(new Event('change', { bubbles: true })); document.querySelector('#query input').focus() }`)
	p.do(chromedp.KeyEvent(`{"key": "m8"` + kb.Enter))
	p.await("what is wrong with an argument", `document.querySelector('[aria-label=Query] .failed').innerText.includes('JSON')`)
	p.do(chromedp.KeyEvent(`}` + kb.Enter))
	p.await("the result of a query", `JSON.parse(document.querySelector('[aria-label=Query] pre').innerText).found`)
	p.picture("console-inside", 1240, 760, "light")
}
