package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/jsoninput"
)

// endID is the id of a follower's last event. An EventSource shows no body of an error, and connects again whenever a stream ends. So it gets the
// reason as an event, comes back with this id, and then gets a status that closes it.
const endID = "end"

// followItems sends the items of a stream as server-sent events. The id of each is its position.
func (s tableRoutes) followItems(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "type", "after")
	o, err := operationOf(r, q)
	if err != nil {
		return err
	}
	if r.Header.Get(lastEventID) == endID {
		return newError(KindNotFound, "the event end has said why; follow again from a position", "this follower has ended").withStatus(http.StatusGone)
	}
	after, err := group.ParsePosition(cmp.Or(r.Header.Get(lastEventID), q.text("after"))) // an EventSource keeps its first URL
	if err != nil {
		return NewError(KindInvalid, "", err)
	}
	page := s.newPageMeter(stayOf(r))
	defer page.release()
	ctx, cancel := context.WithCancel(jsoninput.WithMeter(r.Context(), page))
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	items, err := s.tables.FollowJSON(ctx, o, after)
	if page.release(); err != nil {
		if e := asError(err, false); e.Status == http.StatusGone && strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
			s.beginEvents(w, r).send(lastEvent(e))
			return nil
		}
		return err
	}
	events := s.beginEvents(w, r)
	defer events.farewell()
	defer events.beat(cancel)()
	for item, err := range items {
		if ctx.Err() != nil || err != nil && s.node.Live() != nil {
			break // if the node stops, the stream ends without a last event: the caller can ask another node
		}
		if err != nil {
			page.release()
			events.send(lastEvent(asError(err, false)))
			break
		}
		head := fmt.Appendf(nil, "id: %s\ndata: {\"position\":%[1]q,\"time\":%q,\"value\":", item.Position, item.Time.UTC().Format(time.RFC3339Nano))
		if !events.send(head, orNull(item.Value), []byte("}\n\n")) {
			break
		}
		page.sent(item.Position)
	}
	return nil
}

// lastEvent tells a follower why its stream ends, and whether to connect again.
func lastEvent(e *Error) []byte {
	data, _ := json.Marshal(e) // it has only strings
	if e.Kind == KindUnavailable || e.Kind == KindOverloaded || e.Kind == KindUnknownOutcome {
		return retryEvent(data)
	}
	return fmt.Appendf(nil, "id: %s\nevent: %s\ndata: %s\n\n", endID, eventEnd, data)
}

// A pageMeter counts the page that a follower is sending, from its arrival until its last item is sent. So one that waits for items holds nothing.
type pageMeter struct {
	holder stay
	last   group.Position
}

func (s *Server) newPageMeter(of *stay) *pageMeter {
	return &pageMeter{holder: stay{server: s, user: of.user, bytes: s.memory.For(of.user)}}
}

// Encoded implements jsoninput.Meter. The arguments are positions.
func (*pageMeter) Encoded(int) error { return nil }

// Convert implements jsoninput.Meter.
func (p *pageMeter) Convert(result []byte, toJSON func([]byte) ([]byte, error)) ([]byte, error) {
	p.release()
	b, err := p.holder.convert(result, toJSON)
	if err != nil || p.holder.bytes.Held() == 0 {
		return b, err
	}
	var page struct{ Next group.Position } // of group.Items
	err = json.Unmarshal(b, &page)
	p.last = page.Next
	return b, err
}

func (p *pageMeter) sent(item group.Position) {
	if item == p.last {
		p.release()
	}
}

func (p *pageMeter) release() { p.holder.bytes.Release() }
