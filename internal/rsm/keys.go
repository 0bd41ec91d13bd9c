package rsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/typed"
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
	if len(key) > typed.MaxKeyBytes {
		return r, fmt.Errorf("%w: a key of %d bytes, the limit is %d", group.ErrInvalidArgument, len(key), typed.MaxKeyBytes)
	}
	if key == typed.EmptyKey {
		return r, fmt.Errorf("%w: the key is empty", group.ErrInvalidArgument)
	}
	if key != "" {
		r.ID, r.Brief = hashOf([]byte(key)), key[0] == typed.BriefKey[0]
	}
	return r, nil
}

func hashOf(b []byte) ID {
	sum := sha256.Sum256(b)
	return ID(sum[:len(ID{})])
}

// remembered is an answer that the group keeps for a time.
//
//	remembered = until(8) fingerprint(16) answer(rest)
type remembered []byte

const rememberedHead = 8 + len(ID{})

func (r remembered) until() int64    { return int64(binary.BigEndian.Uint64(r)) }
func (r remembered) fingerprint() ID { return ID(r[8:]) }
func (r remembered) answer() []byte  { return r[rememberedHead:] }

// recall returns what is remembered in a record, nil if there is nothing or its time is over.
func (b books) recall(key string) remembered {
	if r := remembered(b.ledger.get(key)); len(r) >= rememberedHead && r.until() > b.now {
		return r
	}
	return nil
}

func (b books) remember(key string, keep time.Duration, fingerprint ID, answer []byte) {
	b.forget(key)
	until := sortable(uint64(b.now + int64(keep)))
	value := append(make([]byte, 0, rememberedHead+len(answer)), until...)
	b.set(key, append(append(value, fingerprint[:]...), answer...))
	b.to.putUnread(keyOf(recordExpiry, until+key), []byte{})
}

func (b books) forget(key string) {
	if r := b.ledger.get(key); len(r) >= rememberedHead {
		b.remove(keyOf(recordExpiry, string(r[:8])+key))
		b.remove(key)
	}
}

// expire deletes at most n answers whose time is over, and reports whether there were as many.
func (b books) expire(n int) bool {
	if b.ledger.count(recordExpiry) == 0 {
		return false
	}
	var over []string
	b.ledger.records.AscendRange(recordOf(keyOf(recordExpiry, ""), nil), recordOf(keyOf(recordExpiry, sortable(uint64(b.now)+1)), nil), func(r record) bool {
		over = append(over, r.key)
		return len(over) < n
	})
	for _, key := range over {
		b.remove(key)
		b.remove(key[1+8:])
	}
	return len(over) == n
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
		if c.ledger.count(recordKey) < c.MaxKeys && c.ledger.bytes(recordKey) < maxKeyBytes {
			return nil, nil
		}
		if !c.expire(1) {
			break
		}
	}
	return nil, fmt.Errorf("it has %d keys with %d bytes: %w", c.ledger.count(recordKey), c.ledger.bytes(recordKey), group.ErrTooManyKeys)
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
func (c *clerk) command(r *Request) []byte {
	keyed, fingerprint := r.ID != ID{}, ID{}
	if keyed {
		fingerprint = fingerprintOf(r)
		if first, err := c.lookUp(r, fingerprint); err != nil {
			return EncodeRefusal(err)
		} else if first != nil {
			return first
		}
		if c.object != nil {
			c.object.keptResult = true
		}
	} else if c.definition != nil && string(r.Body) == typed.Discard {
		return EncodeResult(nil, nil, nil) // the group is dormant, or was so a moment ago
	}
	if c.staysDormant() {
		return EncodeRefusal(errDormant)
	}
	result, _, err := c.run(r.Body)
	answer := EncodeResult(make([]byte, 0, 1+len(result)), result, err)
	if keyed && !(c.object != nil && isUnreadable(err)) { // else it has not run, and may after a deploy
		c.remember(r.ID.key(recordKey), c.keyTime(r), fingerprint, answer)
	}
	return answer
}
