package browser

import (
	"context"
	"log/slog"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

func TestALargeFleetIsSummarizedByZone(t *testing.T) {
	integration.Only(t)
	node := admintest.New()
	node.Do(func(n *admintest.Node) {
		n.Enlarge()
		n.Fleet.Background = []view.Background{
			{Node: "n001", Work: []string{"catch_up"}, GivesWay: true, CatchingUp: []string{"n003"}, CatchUpSeconds: 12},
			{Node: "n004", Work: []string{"backups", "scrubs"}},
		}
		n.Balancing.State.Exposure = &view.Exposure{Pairs: 4950, FatalPairs: 400, Percent: 8.08, MeanGroups: 750}
	})
	server, err := httpapi.NewServer(node, httpapi.Options{Addr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Shutdown(context.Background()) })
	p := browse(t, "http://"+server.Addr()+"/")
	const z1 = `document.querySelector('.zone[data-key=z1]')`
	const names = `[...` + z1 + `.querySelectorAll('.name')].filter((a) => a.checkVisibility()).map((a) => a.innerText)`
	p.await("only the nodes with trouble, the worst first", names+`.join() === 'n075,n093,n060'`)
	p.await("the count of healthy nodes", z1+`.innerText.includes('31 healthy')`)
	p.await("the lost zone", `document.querySelector('.zone.lost').innerText.includes('33 not heard')`)
	p.await("the exposure", `document.querySelector('.summary').innerText.includes('8.1%')`)
	const work = `document.querySelector('[data-key="Background work"]').innerText`
	p.await("the background work", `/gives way to calls\s+n003 \(12 ?s left\)/.test(`+work+`)`)
	p.run(z1 + `.querySelector('summary').click()`)
	p.await("all nodes of the zone", names+`.length === 34`)
	p.run(`location.hash = '#/moves'`)
	p.await("the cost of a failure", `document.body.innerText.includes('750 groups on average')`)
	p.check()
}
