package browser

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http/httptest"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// flakyStreams sends one item for each connection. After the second one, its stream is trimmed.
type flakyStreams struct{ *admintest.Node }

func (flakyStreams) FollowJSON(_ context.Context, _ httpapi.Operation, after group.Position) (iter.Seq2[group.Item[json.RawMessage], error], error) {
	return func(yield func(group.Item[json.RawMessage], error) bool) {
		err := httpapi.NewError(httpapi.KindUnavailable, "", errors.New("planted"))
		if after.Number++; after.Number == 2 {
			err.Kind, err.Code = httpapi.KindNotFound, "trimmed"
		}
		if item := (group.Item[json.RawMessage]{Position: after}); yield(item, nil) {
			yield(item, err)
		}
	}, nil
}

func TestRowsAndStreamsInABrowser(t *testing.T) {
	integration.Only(t)
	node := admintest.New()
	for i := range node.Groups {
		node.Groups[i].Unloaded = true
	}
	server, err := httpapi.NewServer(flakyStreams{node}, httpapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(server.Handler())
	t.Cleanup(func() { server.Shutdown(t.Context()); web.Close() })
	p := browse(t, web.URL+"/#/group/orders")
	click := func(what string) {
		p.await(what, `document.querySelector('`+what+`:enabled')`)
		p.run(`document.querySelector('` + what + `').click()`)
	}
	click("#read-tables")
	p.await("a duplicate", `document.querySelector('[aria-label=Tables]').innerText.includes('"eve"')`)
	for _, step := range [][2]string{{"table=posts", "1"}, {"turn=next", "21"}, {"turn=back", "1"}, {"turn=reverse", "30"}, {"turn=next", "10"}} {
		click("[data-" + step[0] + "]")
		p.await("the key "+step[1], `document.querySelector('[aria-label=Rows] td').innerText === '`+step[1]+`'`)
	}
	p.await("the last page, with HTML as text", `document.querySelector('[data-turn=next]').disabled && document.querySelector('[aria-label=Rows]').innerText.includes('<b>')`)
	p.check()

	p.run(`{ window.heard = []; window.source = new EventSource('/v1/groups/orders/follow/events?after=0');
		source.onmessage = (e) => heard.push(JSON.parse(e.data).position);
		source.addEventListener('end', (e) => heard.push(JSON.parse(e.data).code)) }`)
	p.await("that an EventSource resumes, and closes by itself", `heard.join() === '1,2,trimmed' && source.readyState === EventSource.CLOSED`)
}
