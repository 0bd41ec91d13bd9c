package wire

import (
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// letters is a list of retired groups with one byte for each.
type letters struct {
	mu     sync.Mutex
	all    []byte
	merges int
}

func (l *letters) Digest() uint64 { return uint64(crc32.ChecksumIEEE(l.Bytes())) }

func (l *letters) Bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all
}

func (l *letters) Merge(list []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.Compact(slices.Sorted(slices.Values(slices.Concat(l.all, list))))
	l.merges++
	return nil
}

// answersWithList replies with what is retired when a request arrives.
type answersWithList struct {
	*recorder
	list *letters
}

func (h answersWithList) Request(_ ident.NodeID, _ []byte, reply func([]byte)) { reply(h.list.Bytes()) }

func TestBothSidesKnowAllRetiredGroupsBeforeTheFirstCall(t *testing.T) {
	for _, c := range []struct {
		dialer, acceptor, want string
		merges                 int
	}{{"", "", "", 0}, {"a", "a", "a", 0}, {"a", "", "a", 1}, {"", "b", "b", 1}, {"a", "b", "ab", 1}} {
		b, here, there := new(book), &letters{all: []byte(c.dialer)}, &letters{all: []byte(c.acceptor)}
		one := open(t, b, 1, newRecorder(), func(c *Config) { c.Retired = here })
		open(t, b, 2, answersWithList{newRecorder(), there}, func(c *Config) { c.Retired = there })
		var answer []byte
		failed := make(chan error, 1)
		there.mu.Lock() // holds up the handshake until the call is waiting for it
		one.CallAsync(2, []byte("list"), time.Now().Add(time.Minute), func(reply []byte, err error) {
			answer = slices.Clone(reply)
			failed <- err
		})
		there.mu.Unlock()
		err := <-failed
		if c.dialer != c.want { // one of the groups that it has heard of may have made this call
			wantErr(t, err, ErrNotSent)
			until(t, "a later call succeeds", func() bool {
				answer, err = one.Call(soon(t), 2, []byte("list"))
				return err == nil
			})
		}
		if string(answer) != c.want || string(here.Bytes()) != c.want || min(here.merges, 1) != c.merges {
			t.Errorf("%+v: the dialer has %q after %d merges, the acceptor %q: %v", c, here.Bytes(), here.merges, answer, err)
		}
	}
}

// growing is a list that gets another group whenever it is asked, as during a recovery of many groups.
type growing struct {
	letters
	asked atomic.Uint64
}

func (g *growing) Digest() uint64 { return g.asked.Add(1) }

func TestCallsConnectWhileGroupsKeepBeingRetired(t *testing.T) {
	b := new(book)
	one := open(t, b, 1, newRecorder(), func(c *Config) { c.Retired = new(growing) })
	open(t, b, 2, answersWithList{newRecorder(), new(letters)}, func(c *Config) { c.Retired = new(letters) })
	until(t, "a call succeeds", func() bool {
		_, err := one.Call(soon(t), 2, []byte("list"))
		return err == nil
	})
}

// Its dialer may be about to join another fleet, in which the same IDs stand for other groups.
func TestAOneOffCallExchangesNoRetiredGroups(t *testing.T) {
	b, here, there := new(book), &letters{all: []byte("a")}, &letters{all: []byte("b")}
	one := open(t, b, 1, newRecorder(), func(c *Config) { c.Retired = here })
	two := open(t, b, 2, answersWithList{newRecorder(), there}, func(c *Config) { c.Retired = there })
	answer, _, err := one.CallAddr(soon(t), two.Addr().String(), []byte("list"))
	if string(answer) != "b" || string(here.Bytes()) != "a" {
		t.Errorf("the dialer has %q, the acceptor %q: %v", here.Bytes(), answer, err)
	}
}
