// Package keys serves commands that come in a request, and remembers their answers under the caller's idempotency key. It also keeps the
// keys of transactions and of operators' edits. Its records in the ledger are those of kind RecordKey, and the brief keys of kind RecordOutcome.
package keys

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

const (
	// maxKeyBytes is the size of the answers at which a group takes no more keys.
	maxKeyBytes = 64 << 20
	// MaxKeptResult limits the result of an object's command with a key, and all results of a transaction. An entry has them twice.
	MaxKeptResult = 1 << 20
	// expiredAtOnce is how many answers whose time is over each entry deletes, before its items. Until then they count as absent.
	expiredAtOnce = 4096
	// BriefTime is how long a brief key lasts, and the outcome of a transaction that nobody collects.
	BriefTime = 10 * time.Minute
)

// A quota is the room for some idempotency keys, and how long each stays.
type quota struct {
	ledger.Quota
	room ledger.Usage
	time time.Duration
}

func sharedQuota(c *stage.Context) quota {
	return quota{ledger.SharedQuota, ledger.Usage{Keys: c.Terms.MaxKeys, Bytes: maxKeyBytes}, c.Terms.KeyTime}
}

// quotaOf returns that of a command's key. Only the leader of an object asks its build, so builds may differ in it.
func quotaOf(c *stage.Context, r *protocol.Command) quota {
	q := sharedQuota(c)
	q.time = keyTime(c, r.Key)
	if !r.Key.Brief && c.IsObject && c.Definition != nil && feature.KeyQuotas.In(c.Rules) {
		all := c.Definition.KeyQuotas()
		if own, has := all[string(typedef.OperationBytes(r.Body))]; has {
			q = quota{ledger.Quota(own.ID), ledger.Usage{Keys: own.Keys, Bytes: maxKeyBytes / len(all)}, own.Time}
		}
	}
	return q
}

// lookUp returns the first answer to the key of a request. If there is none, it returns an error unless the quota has
// room for one.
func lookUp(c *stage.Context, key protocol.Key, fingerprint protocol.ID, q quota) (answer []byte, err error) {
	if first := c.Recall(ledger.KeyFor(ledger.RecordKey, key.ID), c.Now); first != nil {
		c.RenewRejections()
		if !first.IsOf(fingerprint) {
			return nil, group.ErrKeyReused
		}
		return first.Answer(), nil
	}
	for range 1000 { // an entry has a limit
		if used := c.Keys(q.Quota); used.Keys < q.room.Keys && used.Bytes < q.room.Bytes {
			return nil, nil
		}
		if !c.Expire(ledger.RecordKey, 1) {
			break
		}
	}
	used, whose := c.Keys(q.Quota), "it"
	if q.Quota != ledger.SharedQuota {
		whose = "this command"
	}
	return nil, fmt.Errorf("%s has %d keys with %d bytes: %w", whose, used.Keys, used.Bytes, group.ErrTooManyKeys)
}

func keyTime(c *stage.Context, key protocol.Key) time.Duration {
	if key.Brief {
		return BriefTime
	}
	return c.Terms.KeyTime
}

// fingerprintOf tells the calls apart that might have the same key.
func fingerprintOf(r *protocol.Command) protocol.ID {
	id := protocol.HashOf(r.Body)
	id[0] = byte(protocol.RequestCommand)
	return id
}

// Server serves a RequestCommand. The Body of its answer is the encoded result of the command.
type Server struct{}

// Serve implements stage.Server.
func (Server) Serve(c *stage.Context, request *protocol.Request) (a protocol.Answer, err error) {
	r := request.Command()
	// In the log of a state machine, release 4 takes an edit for a command.
	if r.Edit && (c.IsObject || feature.Edits.In(c.Rules)) {
		a.Body, err = applyEdit(c, &r)
	} else {
		a.Body, err = command(c, &r)
	}
	return a, err
}

func command(c *stage.Context, r *protocol.Command) ([]byte, error) {
	run := stage.Command{Body: r.Body, Token: r.Token}
	keyed, fingerprint := r.Key.ID != protocol.ID{}, protocol.ID{}
	var q quota
	if keyed {
		fingerprint, q, run.Room = fingerprintOf(r), quotaOf(c, r), MaxKeptResult
		if first, err := lookUp(c, r.Key, fingerprint, q); err != nil || first != nil {
			return first, err
		}
	} else if c.Definition != nil && string(r.Body) == typedef.Discard {
		return protocol.EncodeResult(nil, nil, nil), nil // the group is dormant, or was so a moment ago
	}
	if err := c.Refusal(); err != nil {
		return nil, err
	}
	if keyed && r.Tentative && feature.TentativeCommands.In(c.Rules) {
		run.InVain = new(bool)
	}
	result, key, err := c.Run(run)
	if run.InVain != nil && *run.InVain && err == nil {
		return protocol.EncodeResult(nil, nil, nil), nil // the caller goes on waiting, and needs its key again
	}
	answer := protocol.EncodeAnswer(result, err, int(c.Rules))
	if keyed && key == errortable.Stored {
		c.RememberOutcome(ledger.KeyFor(ledger.RecordKey, r.Key.ID), q.time, q.Mark(fingerprint), answer, err != nil)
	}
	return answer, nil
}

// Expire deletes some answers whose time is over. Every member calls it at the start of each entry.
func Expire(w *ledger.Writer) {
	w.Expire(ledger.RecordKey, expiredAtOnce)
	w.Expire(ledger.RecordOutcome, expiredAtOnce)
}

// HasKey reports whether the key of a request has an answer at a time, in ns since 1970.
func HasKey(l *ledger.Ledger, r *protocol.Request, now int64) bool {
	key := ledger.KeyFor(ledger.RecordKey, r.Key().ID)
	if r.Edits() {
		key = ledger.KeyFor(ledger.RecordOutcome, r.Key().ID)
	}
	return r.Key().ID != protocol.ID{} && l.Recall(key, now) != nil
}
