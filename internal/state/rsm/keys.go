package rsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

const (
	// maxKeyBytes is the size of the answers at which a group takes no more keys.
	maxKeyBytes = 64 << 20
	// maxKeptResult limits the result of an object's command with a key, and all results of a transaction. An entry has them twice.
	maxKeptResult = 1 << 20
	// expiredAtOnce is how many answers whose time is over each entry deletes, before its items. Until then they count as absent.
	expiredAtOnce = 4096
	// briefTime is how long a brief key lasts, and the outcome of a transaction that nobody collects.
	briefTime = 10 * time.Minute
)

// Keyed returns a request of a kind that can have a caller's key. The key may be empty.
func Keyed(kind RequestKind, key string, body []byte) (Request, error) {
	r := Request{Kind: kind, Body: body}
	if len(key) > typedef.MaxKeyBytes {
		return r, fmt.Errorf("%w: a key of %d bytes, the limit is %d", group.ErrInvalidArgument, len(key), typedef.MaxKeyBytes)
	}
	if key == typedef.EmptyKey {
		return r, fmt.Errorf("%w: the key is empty or begins with a zero byte: give text, such as a hash in hex", group.ErrInvalidArgument)
	}
	if key != "" {
		r.ID, r.Brief = hashOf([]byte(key)), key[0] == typedef.BriefKey[0]
	}
	return r, nil
}

func hashOf(b []byte) ID {
	sum := sha256.Sum256(b)
	return ID(sum[:len(ID{})])
}

// recall returns what is remembered in a record, nil if there is nothing or its time is over.
func (b books) recall(key string) remembered {
	if r := remembered(b.Ledger.get(key)); r != nil && r.until() > b.now {
		return r
	}
	return nil
}

func (b books) remember(key string, keep time.Duration, fingerprint ID, answer []byte) {
	value := binary.BigEndian.AppendUint64(make([]byte, 0, rememberedHead+len(answer)), uint64(b.now+int64(keep)))
	b.set(key, append(append(value, fingerprint[:]...), answer...))
}

// expire deletes at most n answers of a kind whose time is over, and reports whether there were as many.
func (b books) expire(kind byte, n int) bool {
	for ; n > 0 && b.Ledger.count(kind) > 0; n-- {
		id, over := b.Ledger.answersOf(kind).first(b.now)
		if !over {
			break
		}
		b.remove(id.key(kind))
	}
	return n == 0
}

// lookUp returns the first answer to the key of a request. If there is none, it returns an error unless the group has room for one.
func (c *clerk) lookUp(r *Request, fingerprint ID) (answer []byte, err error) {
	if first := c.recall(r.ID.key(recordKey)); first != nil {
		if first.fingerprint() != fingerprint {
			return nil, group.ErrKeyReused
		}
		return first.answer(), nil
	}
	for range 1000 { // an entry has a limit
		if c.Ledger.count(recordKey) < c.MaxKeys && c.Ledger.bytes(recordKey) < maxKeyBytes {
			return nil, nil
		}
		if !c.expire(recordKey, 1) {
			break
		}
	}
	return nil, fmt.Errorf("it has %d keys with %d bytes: %w", c.Ledger.count(recordKey), c.Ledger.bytes(recordKey), group.ErrTooManyKeys)
}

func (c *clerk) keyTime(r *Request) time.Duration {
	if r.Brief {
		return briefTime
	}
	return c.KeyTime
}

// fingerprintOf tells the calls apart that might have the same key.
func fingerprintOf(r *Request) ID {
	id := hashOf(r.Body)
	id[0] = byte(r.Kind)
	return id
}

// command serves a RequestCommand.
func (c *clerk) command(r *Request) ([]byte, error) {
	if r.Number != 0 {
		return c.giveUp(r), nil
	}
	if r.Edits() && (c.object != nil || c.Rules >= EditRules) { // in the log of a state machine, release 4 takes it for a command
		return c.edit(r)
	}
	keyed, fingerprint := r.ID != ID{}, ID{}
	if keyed {
		fingerprint = fingerprintOf(r)
		if first, err := c.lookUp(r, fingerprint); err != nil || first != nil {
			return first, err
		}
		if c.object != nil {
			c.object.resultRoom = maxKeptResult
		}
	} else if c.Build.definition != nil && string(r.Body) == typedef.Discard {
		return EncodeResult(nil, nil, nil), nil // the group is dormant, or was so a moment ago
	}
	if c.staysDormant() {
		return nil, errDormant
	}
	result, refused, err := c.runFor(r.Name, r.Body)
	answer := EncodeAnswer(result, err, int(c.Rules))
	if keyed && !refused {
		c.remember(r.ID.key(recordKey), c.keyTime(r), fingerprint, answer)
	}
	return answer, nil
}

// HasKey reports whether the key of a request has an answer at a time, in ns since 1970.
func (s *State) HasKey(r *Request, now int64) bool {
	key := r.ID.key(recordKey)
	if r.Edits() {
		key = r.ID.key(recordOutcome)
	}
	return r.ID != ID{} && books{State: s, now: now}.recall(key) != nil
}
