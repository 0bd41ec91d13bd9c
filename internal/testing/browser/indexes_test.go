package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

type member struct {
	Name  string `json:"name"`
	Email string `json:"email"`
	City  string `json:"city"`
}

// openClubs starts a node with two clubs, whose names sort before and after more shards than a page has room for.
func openClubs(t *testing.T) string {
	clubs := group.DefineObject("club", func() *int { return new(int) }).OnDemand(group.OnDemand{Replicas: 1})
	members := group.Table(clubs, "members", func(m member) string { return m.Name })
	group.Index(members, "town", func(m member) string { return m.City })
	group.GlobalIndex(members, "email", func(m member) string { return m.Email }).Unique().Shards(32)
	group.GlobalIndex(members, "city", func(m member) string { return m.City }).Shards(32)
	group.GlobalStateIndex(clubs, "size", func(size int) int { return size }).Shards(1)
	join := group.CommandWithMeta(clubs, "join", func(m group.Meta, size *int, who member) (group.None, error) {
		*size++
		return group.None{}, members.In(m).Put(who)
	})
	node := fleettest.StartWith(t, fleet.Config{Types: []group.Type{clubs}, Admin: "127.0.0.1:0"}).Node(0)
	awaitIndexes := func() {
		for _, index := range []string{"email", "city", "size"} {
			if err := node.AwaitIndex(t.Context(), "club", index); err != nil {
				t.Fatal(err)
			}
		}
	}
	awaitIndexes()
	for club, all := range map[string][]member{
		"chess":  {{"ann", "ann@example.com", "Oslo"}, {"eve, jr. & #1?", "eve+1@example.com", "Lisbon"}},
		"tennis": {{"bob", "bob@example.com", "Oslo"}},
	} {
		for _, who := range all {
			if _, err := join.Call(t.Context(), node, club, who); err != nil {
				t.Fatal(err)
			}
		}
	}
	awaitIndexes()
	return "http://" + node.AdminAddr()
}

func TestGlobalIndexesAndLinksToRows(t *testing.T) {
	integration.Only(t)
	p := browse(t, openClubs(t)+"/#/groups")
	click := func(what string) {
		p.await(what, fmt.Sprintf("document.querySelector(%q)", what))
		p.run(fmt.Sprintf("document.querySelector(%q).click()", what))
	}
	shows := func(cells string, want ...string) {
		t.Helper()
		texts := fmt.Sprintf("[...document.querySelectorAll(%q)].map((e) => e.textContent).sort().join('|')", cells)
		p.await(fmt.Sprint(cells, " with ", want), fmt.Sprintf("%s === %q", texts, strings.Join(want, "|")))
	}
	says := func(text string) { p.await(text, fmt.Sprintf("document.body.innerText.includes(%q)", text)) }
	find := func(key string) {
		p.await("the form", `document.forms['find-key']`)
		p.run(fmt.Sprintf("{ const form = document.forms['find-key']; form.key.value = %q; form.requestSubmit() }", key))
	}
	reload := func() { p.do(chromedp.Reload()) }
	const groups, rows = "tbody .name[href*=group]", "[aria-label=Rows] tbody td:first-child a"

	shows(groups, "chess", "tennis")
	p.picture("console-groups-without-shards", 1240, 330, "light")
	click("a[href*='type=raftfleet.index']")
	p.await("a page of shards", `document.querySelectorAll('tbody .name[href*="group/raftfleet.index"]').length === 50`)
	for _, list := range []string{"#/groups?by=size", "#/?by=size"} {
		p.run(fmt.Sprintf("location.hash = %q", list))
		shows(groups, "chess", "tennis")
	}
	p.picture("console-fleet-without-shards", 1240, 700, "light")
	click("tbody .name[href*=node]")
	shows("[aria-label='Its groups'] "+groups, "chess", "tennis")

	click("nav a[href='#/indexes']")
	shows("[aria-label='Global indexes'] .name", "city", "email", "size")
	p.picture("console-indexes", 1240, 330, "light")
	p.picture("console-indexes-phone", 390, 780, "light")
	click("a[href$='index=size']")
	find("many")
	p.await("an error for a key of another type", `document.querySelector('.failed')`)
	find("2")
	shows(groups, "chess")
	p.run(`location.hash = '#/index/club?index=city&key=Oslo'`)
	shows(groups, "chess", "tennis")
	p.picture("console-index", 1240, 480, "dark")
	p.run(`location.hash = '#/index/club?index=email'`)
	says("unique")
	find("nobody@example.com")
	says("No row has this key")
	find("eve+1@example.com")
	shows(groups, "chess")

	const eve = `"eve, jr. & #1?"`
	click("tbody a[href*='table=members']")
	shows(rows, eve)
	reload()
	shows(rows, eve)
	p.await("the whole row", `document.querySelector('.opened pre').innerText.includes('Lisbon')`)
	p.picture("console-row", 1240, 620, "light")
	click("[data-table=members]")
	shows(rows, `"ann"`, eve)
	p.run(`{ const form = document.forms['find-rows']; form.index.value = 'town'; form.key.value = 'Oslo' }`)
	click("#find-rows button")
	shows(rows, `"ann"`)
	reload()
	shows(rows, `"ann"`)
	p.await("the search in the form", `[...new FormData(document.forms['find-rows']).values()].join() === 'town,Oslo'`)
	p.run(`history.back()`)
	shows(rows, `"ann"`, eve)
	click(rows)
	shows(rows, `"ann"`)
	p.check()
}
