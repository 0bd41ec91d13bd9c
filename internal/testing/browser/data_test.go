package browser

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type order struct {
	ID       int       `json:"id"`
	Customer string    `json:"customer"`
	Cents    int64     `json:"cents"`
	Paid     bool      `json:"paid"`
	Placed   time.Time `json:"placed"`
	Items    []string  `json:"items"`
	Note     string    `json:"note"`
}

var (
	shops      = group.DefineObject("shop", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1}).KeepHistory(time.Hour)
	orders     = group.Table(shops, "orders", func(o order) int { return o.ID })
	_          = group.Index(orders, "customer", func(o order) string { return o.Customer })
	storeOrder = group.CommandWithMeta(shops, "store", func(m group.Meta, _ *int, o order) (group.None, error) {
		return group.None{}, orders.In(m).Put(o)
	})
)

// openShops starts a node with three shops of different sizes, and returns the address of its console.
func openShops(t *testing.T) string {
	node := fleettest.StartWith(t, fleet.Config{Types: []group.Type{shops}, Admin: "127.0.0.1:0"}).Node(0)
	store := func(shop string, o order) {
		if _, err := storeOrder.Call(t.Context(), node, shop, o); err != nil {
			t.Fatal(err)
		}
	}
	for shop, count := range map[string]int{"shop/berlin": 5, "shop/lisbon": 75, "shop/oslo": 20} {
		for id := 1; id <= count; id++ {
			o := order{
				ID: id, Customer: []string{"ann", "bob", "eve, jr."}[id%3], Cents: int64(id * id * 137), Paid: id%4 != 0,
				Placed: time.Date(2026, 3, 2, 9, 17*id, 0, 0, time.UTC), Items: []string{"tea", "cups", "honey"}[:1+id%3],
			}
			switch id {
			case 2:
				o.Note = hostile
			case 3:
				o.Note, o.Cents = strings.Repeat("Ring twice, and leave the parcel at the door. ", 20), 1<<53+1
			}
			if store(shop, o); id == 4 {
				o.Paid, o.Note = true, "paid by phone"
				store(shop, o)
			}
		}
	}
	return "http://" + node.AdminAddr()
}

func TestBrowsingData(t *testing.T) {
	integration.Only(t)
	p := browse(t, openShops(t)+"/#/groups")
	click := func(what string) {
		p.await(what, fmt.Sprintf("document.querySelector(%q).disabled !== true", what))
		p.run(fmt.Sprintf("document.querySelector(%q).click()", what))
	}
	shows := func(cells, want string) {
		t.Helper()
		p.await(cells+" with "+want, fmt.Sprintf("[...document.querySelectorAll(%q)].map((e) => e.textContent).join('|') === %q", cells, want))
	}
	find := func(index, key string) {
		p.run(fmt.Sprintf("{ const form = document.forms['find-rows']; form.index.value = %q; form.key.value = %q; form.requestSubmit() }", index, key))
	}

	shows("tbody .name[href*=group]", "shop/berlin|shop/lisbon|shop/oslo")
	p.await("sizes", `[...document.querySelectorAll('[data-label=Size]')].every((e) => e.innerText.endsWith('B'))`)
	click(".sorts[href*=size]")
	shows("tbody .name[href*=group]", "shop/lisbon|shop/oslo|shop/berlin")
	p.picture("console-groups", 1240, 330, "light")
	p.run(`window.listed = document.querySelector('[data-label=Size]').innerText`)
	click("tbody .name")
	p.await("the size that the list has shown", `document.querySelector('.facts').innerText.includes(listed) && document.querySelector('[aria-label=Size]').innerText.includes(listed)`)

	const keys = "[aria-label=Rows] tbody td:first-child"
	click("[data-table=orders]")
	shows("[aria-label=Rows] .type", "|number|text|number|boolean|time|list|text")
	shows(`[data-key="row 1"] td:nth-child(8)`, hostile)
	shows(`[data-key="row 2"] td:nth-child(4)`, "9007199254740993")
	click(`[data-open="2"]`)
	p.await("the whole row", `document.querySelector('.opened pre').innerText.split('Ring twice').length === 21`)
	click(`[data-open="2"]`)
	p.run(`document.querySelector('[aria-label=Tables]').scrollIntoView(); scrollBy(0, -70)`)
	p.picture("console-rows", 1240, 620, "light")

	find("customer", "eve, jr.")
	p.await("an error for a comma that separates parts", `document.querySelector('[aria-label=Rows] .failed').innerText.includes('is no key')`)
	find("customer", `"eve, jr."`)
	p.await("the first page", `document.querySelectorAll('`+keys+`').length === 20`)
	click("[data-turn=next]")
	shows(keys, "62|65|68|71|74")
	find("", "999")
	p.await("no row", `document.querySelector('[aria-label=Rows]').innerText.includes('No row has this key')`)
	find("", "4")
	shows(keys, "4")

	click("[data-changes]")
	shows("[aria-label=History] [data-label=Change]", "update|insert")
	shows("[aria-label=History] tr:first-child [data-label=Fields] div", `paid false → true|note "" → "paid by phone"`)
	p.picture("console-history", 1240, 900, "dark")
	p.picture("console-rows-phone", 390, 780, "light")
	p.run(`import('/console/keys.js').then((keys) => { window.keys = keys }); import('/console/cells.js').then((cells) => { window.cells = cells })`)
	const uuid = `'550e8400-e29b-41d4-a716-446655440022'`
	p.await("a UUID as bytes, and back", `keys.readableKey(keys.binaryKey('7, ' + `+uuid+`)) === '7, ' + `+uuid+` && keys.binaryKey(`+uuid+`).startsWith('"\\x55\\x0e')`)
	p.await("a UUID as the node writes it", `keys.readableKey(`+fmt.Sprintf("%q", strconv.Quote("\x55\x0e\x84\x00\xe2\x9b\x41\xd4\xa7\x16\x44\x66\x55\x44\x00\x22"))+`) === `+uuid)
	p.await("base64 as bytes, but not a word or a number",
		`keys.binaryKey('aGk=, true, 12345678') === '"\\x68\\x69", true, 12345678'`)
	p.await("quotes only where they are needed",
		`['a "b"', ' a', 'a\nb', 'a\u202eb'].map((text) => cells.cell(text, 'text').textContent).join('|') === 'a "b"|" a"|"a\\nb"|"a\\u202eb"'`)
	p.await("that text has stayed text", `document.title !== 'owned' && !document.querySelector('main img')`)
	p.check()
}
