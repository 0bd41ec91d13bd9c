package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	fleetclient "github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi/admintest"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// streamNode answers each request with its id.
type streamNode struct {
	*admintest.Node
	id      ident.NodeID
	fleet   atomic.Uint64
	unready atomic.Bool
	leader  atomic.Uint64
	release chan struct{} // lets calls of the group "slow" go on
	watches chan bool     // true when one begins, false when it ends
	addr    string
	slow    atomic.Int64 // calls of that group so far
}

func startStreamNode(t *testing.T, id ident.NodeID) *streamNode {
	n := &streamNode{Node: admintest.New(), id: id, release: make(chan struct{}), watches: make(chan bool, 100)}
	s, err := httpapi.NewServer(n, httpapi.Options{Addr: "127.0.0.1:0", Logger: quiet})
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Shutdown(context.Background()) })
	n.addr = s.Addr()
	return n
}

func (n *streamNode) Beat() callstream.Answer {
	return callstream.Answer{Beat: &callstream.Beat{Node: n.id, Fleet: ident.FleetID(n.fleet.Load()), Ready: !n.unready.Load()}}
}

func (n *streamNode) Answer(ctx context.Context, q *callstream.Request, _ httpapi.Rights) callstream.Answer {
	switch q.Name {
	case "slow":
		n.slow.Add(1)
		select {
		case <-n.release:
		case <-ctx.Done():
		}
	case "probe", "probe waits", "probe hangs":
		return n.probe(ctx, q.Name)
	case "panic":
		panic("a bug")
	}
	return callstream.Answer{Body: []byte{byte(n.id)}, Leader: ident.NodeID(n.leader.Load())}
}

func (n *streamNode) Answers(ctx context.Context, _ *callstream.Request, _ httpapi.Rights) iter.Seq[callstream.Answer] {
	return func(yield func(callstream.Answer) bool) {
		n.watches <- true
		yield(callstream.Answer{Body: []byte{byte(n.id)}})
		<-ctx.Done()
		n.watches <- false
	}
}

// rawStream speaks the protocol without package client.
type rawStream struct {
	*testing.T
	out io.Writer
	in  callstream.Reader
}

func openRawStream(t *testing.T, n *streamNode) rawStream {
	body, out := io.Pipe()
	r, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+n.addr+callstream.Path, body)
	r.Header = http.Header{"Content-Type": {callstream.ContentType}, httpapi.AdminHeader: {"test"}}
	r.Header.Set(callstream.SentHeader, "1")
	r.ContentLength, r.Close = -1, true
	response, err := http.DefaultClient.Do(r)
	if err != nil || response.StatusCode != 200 {
		t.Fatal(response, err)
	}
	t.Cleanup(func() { out.Close(); response.Body.Close() })
	return rawStream{t, out, callstream.NewReader(response.Body)}
}

func (s rawStream) query(number uint64, name string) {
	s.out.Write((&callstream.Request{Number: number, Verb: callstream.Query, Name: name, Timeout: time.Hour}).Append(nil))
}

// next returns the next answer that is no beat, or nil at the end of the stream.
func (s rawStream) next() *callstream.Answer {
	for {
		if a, err := s.in.Answer(); err != nil || a.Beat == nil {
			return a
		}
	}
}

// Such a client does not say when it sent a command, so a late attempt could outlive a forgotten rejection.
func TestHazard485_AClientOfRelease7IsRefused(t *testing.T) {
	n := startStreamNode(t, 1)
	body, out := io.Pipe()
	defer out.Close()
	r, _ := http.NewRequestWithContext(t.Context(), "POST", "http://"+n.addr+callstream.Path, body)
	r.Header = http.Header{"Content-Type": {callstream.ContentType}, httpapi.AdminHeader: {"client"}}
	r.ContentLength, r.Close = -1, true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		t.Fatalf("the status is %s", response.Status)
	}
	var refusal struct{ Error, Remedy string }
	if err := json.NewDecoder(response.Body).Decode(&refusal); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(refusal.Error, "release 7 or older") || !strings.Contains(refusal.Remedy, "fleet/client") {
		t.Errorf("the refusal is %+v", refusal)
	}
}

func TestAStreamAnswersWhatIsReadyAndIsBounded(t *testing.T) {
	n := startStreamNode(t, 1)
	s := openRawStream(t, n)
	for i := range uint64(callstream.MaxCalls - 1) {
		s.query(100+i, "slow")
	}
	s.query(1, "fast")
	if a := s.next(); a.Number != 1 || a.Failure != nil {
		t.Fatalf("%+v", a)
	}
	s.query(2, "slow")
	s.query(3, "fast")
	if a := s.next(); a.Number != 3 || !errors.Is(a.Failure.Err(), group.ErrOverloaded) || a.Failure.Outcome != group.NotProposed {
		t.Fatalf("%+v", a)
	}
	close(n.release)
	for range callstream.MaxCalls {
		if a := s.next(); a.Failure != nil {
			t.Fatalf("%+v", a.Failure)
		}
	}
}

func TestBadBytesAndPanicsEndOnlyTheirStream(t *testing.T) {
	n := startStreamNode(t, 1)
	good, bad, bug := openRawStream(t, n), openRawStream(t, n), openRawStream(t, n)
	bad.out.Write([]byte("not a frame"))
	bug.query(1, "panic")
	if bad.next() != nil || bug.next() != nil {
		t.Error("the stream goes on")
	}
	if good.query(1, "fast"); good.next() == nil {
		t.Error("another stream has ended")
	}
}

func clientOf(t *testing.T, nodes ...*streamNode) *fleetclient.Client {
	config := fleetclient.Config{CallTimeout: time.Hour}
	for _, n := range nodes {
		config.Addresses = append(config.Addresses, n.addr)
	}
	c, err := fleetclient.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// awaitAnswersFrom returns when a node has answered 20 queries in a row.
func awaitAnswersFrom(t *testing.T, c *fleetclient.Client, n *streamNode) {
	for row := 0; row < 20; row++ {
		if got, err := c.Query(t.Context(), "fast", nil); err != nil {
			t.Fatal(err)
		} else if got[0] != byte(n.id) {
			row = 0
			time.Sleep(time.Millisecond)
		}
	}
}

func TestAClientCallsTheLeaderIfItIsReady(t *testing.T) {
	t.Parallel()
	a, b := startStreamNode(t, 1), startStreamNode(t, 2)
	c := clientOf(t, a, b)
	for _, leader := range []*streamNode{a, b} {
		a.leader.Store(uint64(leader.id))
		b.leader.Store(uint64(leader.id))
		awaitAnswersFrom(t, c, leader)
	}
	b.unready.Store(true)
	awaitAnswersFrom(t, c, a)

	a.fleet.Store(1)
	b.fleet.Store(2)
	var err error
	for ; err == nil; time.Sleep(time.Millisecond) {
		_, err = c.Query(t.Context(), "fast", nil)
	}
	if !errors.Is(err, group.ErrInvalidArgument) {
		t.Errorf("nodes of two fleets: %v", err)
	}
}

func TestAWatchLeavesANodeThatIsNotReady(t *testing.T) {
	t.Parallel()
	nodes := []*streamNode{startStreamNode(t, 0), startStreamNode(t, 1)}
	var first *streamNode
	for got, err := range clientOf(t, nodes...).Watch(t.Context(), "any", nil) {
		if err != nil {
			t.Fatal(err)
		}
		if first != nil {
			break
		}
		first = nodes[got[0]]
		first.unready.Store(true)
	}
	for _, n := range nodes {
		if !<-n.watches || <-n.watches {
			t.Error("the watch was not canceled")
		}
	}
}

func TestAClientWaitsForRoomInItsStream(t *testing.T) {
	n := startStreamNode(t, 1)
	c := clientOf(t, n)
	var callers sync.WaitGroup
	for range callstream.MaxCalls + 100 {
		callers.Go(func() {
			if _, err := c.Query(t.Context(), "slow", nil); err != nil {
				t.Error(err)
			}
		})
	}
	time.AfterFunc(200*time.Millisecond, func() { close(n.release) })
	callers.Wait()
}

func TestAClientKeepsRoomInItsStreamForOtherGroups(t *testing.T) {
	n := startStreamNode(t, 1)
	c := clientOf(t, n)
	var callers sync.WaitGroup
	defer callers.Wait()
	defer close(n.release)
	for range callstream.MaxCalls + 100 {
		callers.Go(func() { _, _ = c.Query(t.Context(), "slow", nil, group.Local()) }) // the node lets these take no turns
	}
	for n.slow.Load() < callstream.MaxCalls*3/4 {
		time.Sleep(time.Millisecond)
	}
	if _, err := c.Query(t.Context(), "fast", nil); err != nil || n.slow.Load() != callstream.MaxCalls*3/4 {
		t.Errorf("beside %d calls of a slow group: %v", n.slow.Load(), err)
	}
}

func TestTheCallsOfAGroupTakeTurnsUnlessTheyNeedNoLeader(t *testing.T) {
	const window = 1024
	n := startStreamNode(t, 1)
	c := clientOf(t, n)
	var callers sync.WaitGroup
	defer callers.Wait()
	defer close(n.release)
	for range 2 * window {
		callers.Go(func() { _, _ = c.Query(t.Context(), "slow", nil) })
	}
	for n.slow.Load() < window {
		time.Sleep(time.Millisecond)
	}
	if _, err := c.Query(t.Context(), "fast", nil); err != nil || n.slow.Load() != window {
		t.Fatalf("beside %d calls of a slow group: %v", n.slow.Load(), err)
	}
	callers.Go(func() { _, _ = c.Query(t.Context(), "slow", nil, group.Local()) })
	for n.slow.Load() == window {
		time.Sleep(time.Millisecond)
	}
}
