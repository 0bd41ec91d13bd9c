package hostdial

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("refused")

// A world has one name, in virtual time. Addresses that begin with "gone" never answer, and "stopped" refuses.
type world struct {
	Dialer
	mu    sync.Mutex
	ips   []string
	err   error
	delay time.Duration
}

type connTo struct {
	net.Conn
	ip string
}

func (connTo) Close() error { return nil }

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := new(world)
		defer w.Close()
		w.Lookup = func(ctx context.Context, _ string) ([]string, error) {
			w.mu.Lock()
			ips, err, delay := w.ips, w.err, w.delay
			w.mu.Unlock()
			select {
			case <-time.After(delay):
				return ips, err
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		w.DialIP = func(ctx context.Context, _, address string) (net.Conn, error) {
			switch ip, _, _ := net.SplitHostPort(address); {
			case strings.HasPrefix(ip, "gone"):
				<-ctx.Done()
				return nil, ctx.Err()
			case ip == "stopped":
				return nil, errRefused
			default:
				return connTo{ip: ip}, nil
			}
		}
		test(t, w)
	})
}

func (w *world) answer(delay time.Duration, err error, ips ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ips, w.err, w.delay = ips, err, delay
}

// dial returns the address that it has reached within 3 s, or the text of the error.
func (w *world) dial() string {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	conn, err := w.DialContext(ctx, "tcp", "node.test:1")
	if err != nil {
		return err.Error()
	}
	return conn.(connTo).ip
}

func (w *world) expect(t *testing.T, want string, within time.Duration) {
	t.Helper()
	began := time.Now()
	if got := w.dial(); !strings.HasSuffix(got, want) || time.Since(began) > within {
		t.Errorf("got %q after %s, want %q within %s", got, time.Since(began), want, within)
	}
}

func TestHazard497_AnOutageOfDNSDelaysOnlyOneDial(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.answer(0, nil, "first")
		w.expect(t, "first", 0)
		w.answer(time.Second, nil, "second")
		w.expect(t, "second", time.Second)
		w.answer(time.Hour, nil)
		w.expect(t, "second", w.patience())
		for range 10 {
			w.expect(t, "second", 0)
			time.Sleep(LookupTimeout / 3)
		}
		w.answer(0, nil, "third")
		time.Sleep(LookupTimeout)
		w.dial()
		synctest.Wait()
		w.expect(t, "third", 0)
	})
}

func TestALookupOutlastsItsDial(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.answer(5*time.Second, nil, "slow")
		w.expect(t, "no name server has answered yet: context deadline exceeded", 3*time.Second)
		w.expect(t, "slow", 2*time.Second)
		w.expect(t, "slow", 0)
	})
}

func TestOnlyAnAnswerRemovesAName(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.answer(0, nil, "old")
		w.expect(t, "old", 0)
		w.answer(0, &net.DNSError{Err: "server misbehaving", IsTemporary: true})
		w.expect(t, "old", 0)
		w.answer(0, &net.DNSError{Err: "no such host", IsNotFound: true})
		w.dial()
		synctest.Wait()
		w.expect(t, "no such host", 0)
	})
}

func TestACallerThatVerifiesKeepsARemovedName(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Verified = true
		w.answer(0, nil, "old")
		w.expect(t, "old", 0)
		w.answer(0, &net.DNSError{Err: "no such host", IsNotFound: true})
		w.expect(t, "old", 0)
	})
}

func TestAHintCountsOnlyWithoutACurrentAnswer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Hint = func(string) string { return "hinted" }
		w.answer(0, nil, "stopped")
		w.expect(t, errRefused.Error(), 0)
		w.answer(time.Hour, nil)
		w.expect(t, "hinted", w.patience())
	})
}

func TestDialingPassesOverMachinesThatAreGone(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.Spread = true
		w.answer(0, nil, "gone1", "gone2", "gone3", "stopped", "a", "b")
		reached := make(map[string]bool)
		for range 64 {
			reached[w.dial()] = true
		}
		if len(reached) != 2 || !reached["a"] || !reached["b"] {
			t.Errorf("got %v", reached)
		}
	})
}
