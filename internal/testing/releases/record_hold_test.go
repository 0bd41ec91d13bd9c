//go:build unix

package releases

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// holdRequests makes a node stall before some requests between groups. Work that takes milliseconds then stays half done, through backups
// and until the node is killed. Call it before the node has groups. A release cannot get a hook for this, hence the reflection.
func holdRequests(t *testing.T, node *fleet.Node, work string) {
	field := reflect.ValueOf(node).Elem().FieldByName("courier")
	must(t, expect(field.IsValid() && field.Type() == reflect.TypeFor[*coordinator.Courier](), "a node has no field with its courier"))
	c := (*coordinator.Courier)(field.UnsafePointer())
	c.Poster = holdingPoster{c.Poster, t, work}
}

type holdingPoster struct {
	coordinator.Poster
	t    *testing.T
	work string
}

func (p holdingPoster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	for _, r := range requests {
		if isHeld(to.Name, r) {
			if r.PreparesDirect() { // only its answer is held
				p.Poster.Post(ctx, to, r)
			}
			must(p.t, os.WriteFile(heldFile(p.work, r.Kind, to.Name), r.Body, 0o600))
			if r.Kind != protocol.RequestResolve && r.Kind != protocol.RequestInquire {
				select {}
			}
			<-ctx.Done() // a backup sends these requests too, and goes on when they time out
			return slices.Repeat([]group.Result[protocol.Answer]{{Err: ctx.Err()}}, len(requests))
		}
	}
	return p.Poster.Post(ctx, to, requests...)
}

// ReadIndex implements coordinator.IndexPoster.
func (p holdingPoster) ReadIndex(ctx context.Context, r *globalindex.Read) (globalindex.Result, error) {
	return p.Poster.(coordinator.IndexPoster).ReadIndex(ctx, r)
}

func isHeld(to string, r protocol.Request) bool {
	switch r.Kind {
	case protocol.RequestDeliver:
		isReply := r.Encode()[1] != 0                            // the field has no name that all releases share
		return isReply || bytes.Contains(r.Body, []byte("held")) // all replies, and the messages that say so
	case protocol.RequestPrepare:
		return strings.HasSuffix(to, "unasked") || r.PreparesDirect() && strings.HasSuffix(to, "unanswered")
	case protocol.RequestResolve:
		return strings.HasSuffix(to, "unheard") || globalindex.IsShardName(to)
	case protocol.RequestChores:
		return !strings.HasSuffix(to, "settled") // other senders keep what they have delivered
	}
	return r.Kind == protocol.RequestInquire
}

// heldFile names the file by which any node tells the recorder that it holds a request. It has the
// steps of a prepare.
func heldFile(work string, kind protocol.RequestKind, to string) string {
	return filepath.Join(work, fmt.Sprint("held-", kind, "-", url.PathEscape(to)))
}

func (r *recorder) awaitHeld(kind protocol.RequestKind, to string) {
	r.t.Helper()
	await(r.t, func() error {
		_, err := os.Stat(heldFile(r.work, kind, to))
		return err
	})
}
