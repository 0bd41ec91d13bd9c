package browser

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// editedPosts has 30 changes of 10 rows.
type editedPosts struct{ httpapi.Undoer }

func (e editedPosts) WithUndoer(_ context.Context, _ string, do func(httpapi.Undoer) (any, error)) (any, error) {
	return do(e)
}

func (editedPosts) History(_ context.Context, _ string, f view.HistoryFilter, _ func(string) error) (view.History, error) {
	h := view.History{Since: time.Date(2026, 12, 29, 9, 30, 0, 0, time.UTC), Cause: "it was turned on then", Bytes: 4096}
	post := func(i int) []byte {
		return fmt.Appendf(nil, `{"ID":%d,"Author":"ann","Title":"<b>Title</b> %d"}`, i%10, i)
	}
	for i, _ := strconv.Atoi(f.Before); i < 30 && h.Next == ""; i++ {
		c := view.Change{Time: h.Since.Add(time.Hour - time.Duration(i)*1234567891), Operation: "edit", Token: "web", Table: "posts", Key: strconv.Itoa(i % 10), Kind: "update", Old: post(i + 10), New: post(i)}
		if len(h.Changes) == f.Limit {
			h.Next = strconv.Itoa(i)
		} else if f.Table != c.Table || f.Operation != c.Operation || f.Key == c.Key {
			h.Changes = append(h.Changes, c)
		}
	}
	return h, nil
}

func TestHistoryInABrowser(t *testing.T) {
	integration.Only(t)
	server, err := httpapi.NewServer(struct {
		*admintest.Node
		httpapi.Histories
	}{admintest.New(), editedPosts{}}, httpapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(server.Handler())
	t.Cleanup(func() { server.Shutdown(t.Context()); web.Close() })
	p := browse(t, web.URL+"/#/group/orders")
	click := func(what string, rows int) {
		p.await(what, `document.querySelector('`+what+`')`)
		p.run(`document.querySelector('` + what + `').click()`)
		p.await(fmt.Sprint(rows, " changes"), fmt.Sprint(`document.querySelectorAll('[aria-label=History] tbody tr').length === `, rows))
	}
	click("#history button", 20)
	click("#read-older", 30)
	p.run(`Object.entries({table: 'posts', key: '2', operation: 'edit'}).forEach(([name, value]) => { document.forms.history[name].value = value })`)
	click("#history button", 3)
	p.await("the field that differs, with HTML as text", `!document.querySelector('#read-older') && document.querySelector('del').parentNode.innerText === 'Title "<b>Title</b> 12" → "<b>Title</b> 2"'`)
	p.check()
}
