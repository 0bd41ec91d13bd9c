package linearizable

import (
	"math"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/raftfleet/raftfleet/group/kv"
	"github.com/raftfleet/raftfleet/group/lock"
	"github.com/raftfleet/raftfleet/group/queue"
)

// history has calls one after another. Those without a result have an unknown outcome, so they end after all others.
func history(calls ...any) (all []porcupine.Operation) {
	for i := 0; i < len(calls); i += 2 {
		o := porcupine.Operation{ClientId: i, Input: calls[i], Call: int64(2 * i), Output: calls[i+1], Return: int64(2*i + 1)}
		if o.Output == nil {
			o.Return = math.MaxInt64
		}
		all = append(all, o)
	}
	return all
}

func TestACommandOfUnknownOutcomeIsAppliedOnceOrNever(t *testing.T) {
	get, put, nothing := kv.KeyArgument{Key: "k"}, kv.PutArgument{Key: "k", Value: "new"}, kv.Item{}
	before, after := kv.Item{Found: true, Value: "old", Version: 1}, kv.Item{Found: true, Value: "new", Version: 7}
	first := []any{kv.PutArgument{Key: "k", Value: "old"}, kv.PutResult{Version: 1}}
	version := uint64(1)
	swap := kv.CompareAndSetArgument{Key: "k", ExpectVersion: &version, Value: "new"}

	acquire := lock.AcquireArgument{Owner: "a", TTLMillis: hour}
	other := lock.AcquireArgument{Owner: "b", TTLMillis: hour}
	taken := lock.AcquireResult{Token: "1", Owner: "a"}

	push, receive := queue.PushArgument{ID: "m", MaxTries: maxTries}, queue.ReceiveArgument{VisibilityMillis: hour}
	message := queue.ReceiveResult{Messages: []queue.Message{{Number: 1, ID: "m", Tries: 1, Receipt: "r"}}}
	added := queue.PushResult{ID: "m", Added: true}

	for _, c := range []struct {
		name  string
		model Model
		calls []any
		want  porcupine.CheckResult
	}{
		{"a put that is never seen", kvModel, []any{put, nil, get, before, get, before}, porcupine.Ok},
		{"a put that is seen later", kvModel, []any{put, nil, get, before, get, after}, porcupine.Ok},
		{"a put that is lost again", kvModel, []any{put, nil, get, after, get, before}, porcupine.Illegal},
		{"a put that changes its version", kvModel, []any{put, nil, get, after, get, kv.Item{Found: true, Value: "new", Version: 8}}, porcupine.Illegal},
		{"a swap that is seen", kvModel, []any{swap, nil, get, after}, porcupine.Ok},
		{"a swap after another put", kvModel, []any{put, kv.PutResult{Version: 2}, swap, nil, get, after}, porcupine.Illegal},
		{"a delete that is applied twice", kvModel, []any{get, nil, get, nothing, put, kv.PutResult{Version: 7}, get, nothing}, porcupine.Illegal},
		{"a lock that was taken", lockModel, []any{acquire, nil, other, taken}, porcupine.Ok},
		{"a lock with two holders", lockModel, []any{acquire, nil, other, taken, other, lock.AcquireResult{Acquired: true, Token: "2", Owner: "b"}}, porcupine.Illegal},
		{"a message that was added", queueModel, []any{push, nil, receive, message}, porcupine.Ok},
		{"a message that was added twice", queueModel, []any{push, nil, receive, message, receive, message}, porcupine.Illegal},
		{"a message that was received", queueModel, []any{push, queue.PushResult{ID: "m", Added: true}, receive, nil, receive, queue.ReceiveResult{}}, porcupine.Ok},
		{"a second message of an ID that was received", queueModel, []any{
			push, added, receive, message, queue.AckArgument{Receipt: "r"}, queue.ReceiptResult{Valid: true},
			push, added, receive, nil, receive, queue.ReceiveResult{},
		}, porcupine.Ok},
		{"a message that is lost", queueModel, []any{push, queue.PushResult{ID: "m", Added: true}, receive, queue.ReceiveResult{}}, porcupine.Illegal},
	} {
		if c.model.Type == kv.Type {
			c.calls = append(first[:2:2], c.calls...)
		}
		if got := c.model.Check(history(c.calls...), 0).Result; got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
