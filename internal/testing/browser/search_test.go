package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestSearchingHistoryAndStreams(t *testing.T) {
	integration.Only(t)
	type visit struct {
		Device [16]byte `json:"device"`
		Page   string   `json:"page"`
	}
	sites := group.DefineObject("site", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1}).KeepHistory(time.Hour)
	visits := group.Table(sites, "visits", func(v visit) visit { return v })
	events := group.Stream[string](sites, "events").KeepLast(100)
	record := group.CommandWithMeta(sites, "record", func(m group.Meta, _ *int, v visit) (group.Position, error) {
		if err := visits.In(m).Put(v); err != nil {
			return group.Position{}, err
		}
		return events.In(m).Append(hostile)
	})
	node := fleettest.StartWith(t, fleet.Config{Types: []group.Type{sites}, Admin: "127.0.0.1:0"}).Node(0)
	for i := range 50 {
		if _, err := record.Call(t.Context(), node, "blog", visit{[16]byte{byte(i % 2)}, fmt.Sprint("<b>", i)}); err != nil {
			t.Fatal(err)
		}
	}
	p := browse(t, "http://"+node.AdminAddr()+"/#/group/blog")
	click := func(what string) {
		p.await(what, fmt.Sprintf("!document.querySelector(%q).disabled", what))
		p.run(fmt.Sprintf("document.querySelector(%q).click()", what))
	}
	find := func(form, key string) {
		p.run(fmt.Sprintf("{ const form = document.forms[%q]; form.key.value = %q; form.requestSubmit() }", form, key))
	}
	says := func(text string) { p.await(text, fmt.Sprintf("document.body.innerText.includes(%q)", text)) }
	beginsAt := func(number string) {
		p.await("item "+number, fmt.Sprintf("document.querySelector('[aria-label=Rows] td').innerText === %q", number))
	}
	lists := func(changes int) {
		p.await(fmt.Sprint(changes, " changes"), fmt.Sprint("document.querySelectorAll('[aria-label=History] tbody tr').length === ", changes))
	}

	click("[data-table=events]")
	beginsAt("1")
	for _, step := range [][2]string{{" 7-1f ", "7"}, {"0", "1"}, {"25", "25"}} {
		find("find-rows", step[0])
		beginsAt(step[1])
	}
	for _, step := range [][2]string{{"next", "45"}, {"back", "25"}, {"reverse", "25"}, {"next", "5"}, {"reverse", "25"}} {
		click("[data-turn=" + step[0] + "]")
		beginsAt(step[1])
	}
	find("find-rows", "ten")
	says("is no key")
	find("find-rows", "51")
	says("No item has this number or a higher one.")
	find("find-rows", "48")
	beginsAt("48")

	const device = "01000000-0000-0000-0000-000000000000"
	find("history", device)
	lists(20)
	click("#read-older")
	lists(25)
	find("history", device+", <b>2")
	says("No change matches.")
	find("history", "AQAAAAAAAAAAAAAAAAAAAA==,<b>1")
	lists(1)
	says(`page "<b>1"`)
	p.await("that text has stayed text", `document.title !== 'owned' && !document.querySelector('main img')`)
	p.run(`document.querySelector('[aria-label=Rows]').scrollIntoView(); scrollBy(0, -70)`)
	p.picture("console-stream", 1240, 900, "light")
	p.check()
}
