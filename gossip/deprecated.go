package gossip

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ErrJoin is returned by [Gossip.Join] if no address could be joined.
//
// Deprecated: see [Gossip.Join].
var ErrJoin = errors.New("gossip: no address could be joined")

// Join exchanges what this node knows with the nodes at the addresses (host:port), one after the other. It returns how
// many it reached, and ErrJoin if it reached none. It skips this node's own address. If ctx ends first, an attempt that
// has begun ends by itself within seconds.
//
// Deprecated: set Config.Join, or call [Gossip.Seek]. Both keep trying.
func (g *Gossip) Join(ctx context.Context, addrs []string) (int, error) {
	reached := 0
	var errs []error
	for _, addr := range addrs {
		if err := validateAddr(addr); err != nil {
			return 0, fmt.Errorf("%w: %w", ErrJoin, err)
		}
	}
	for _, addr := range addrs {
		resolved, err := g.config.resolveAddr(ctx, addr)
		errs = append(errs, err)
		for _, addr := range resolved {
			if addr == g.Addr() {
				continue
			}
			err := g.joinOnce(ctx, addr)
			if errs = append(errs, err); err == nil {
				reached++
			}
		}
	}
	if err := errors.Join(errs...); reached == 0 && err != nil {
		return 0, fmt.Errorf("%w: %w", ErrJoin, err)
	}
	return reached, nil
}

func (g *Gossip) joinOnce(ctx context.Context, addr string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if !g.running() {
		return ErrNoAddress
	}
	done := make(chan error, 1)
	g.life.Lock()
	if g.closed {
		done <- ErrClosed
	} else {
		g.work.Go(func() { done <- g.exchange(addr) })
	}
	g.life.Unlock()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withRejoinInterval shortens the pause between two rounds of rejoin to Config.RejoinInterval. It never makes it longer: a
// node that lost its data must hear from its fleet before it creates another one.
func (c *Config) withRejoinInterval(pause time.Duration) time.Duration {
	if c.RejoinInterval > 0 {
		return min(pause, c.RejoinInterval)
	}
	return pause
}

// Stranger is the former name of [ForeignNode].
//
// Deprecated: use [ForeignNode].
type Stranger = ForeignNode

// Strangers is the former name of [Gossip.ForeignNodes].
//
// Deprecated: use [Gossip.ForeignNodes].
func (g *Gossip) Strangers() []Stranger { return g.ForeignNodes() }

// Unreached is an entry of Config.Join at which no node could be joined.
//
// Deprecated: use [Seed].
type Unreached struct {
	Addr string
	At   time.Time // of the last attempt
	Err  error
}

// Unreached returns the entries of Config.Join whose last attempt failed, ordered by address.
//
// Deprecated: use [Gossip.Seeds].
func (g *Gossip) Unreached() []Unreached {
	var out []Unreached
	for _, s := range g.Seeds() {
		if s.Err != nil {
			out = append(out, Unreached{s.Addr, s.At, s.Err})
		}
	}
	slices.SortFunc(out, func(a, b Unreached) int { return cmp.Compare(a.Addr, b.Addr) })
	return out
}

// Keys returns copies of the keys, the one that encrypts first. It returns nil if gossip is not encrypted.
//
// Deprecated: keep the list that you give to [Gossip.SetKeys].
func (g *Gossip) Keys() [][]byte {
	if g.keyring == nil {
		return nil
	}
	g.keysMu.Lock()
	defer g.keysMu.Unlock()
	return cloneKeys(g.keyring.GetKeys())
}

// InstallKey adds a key that decrypts, unless it is installed. Errors wrap ErrKey or ErrNotEncrypted.
//
// Deprecated: use [Gossip.SetKeys].
func (g *Gossip) InstallKey(key []byte) error {
	return g.changeKeys(key, func(keys [][]byte, at int) ([][]byte, error) {
		if at < 0 {
			keys = append(keys, key)
		}
		return keys, nil
	})
}

// UseKey encrypts with an installed key from now on. Errors wrap ErrKey or ErrNotEncrypted.
//
// Deprecated: use [Gossip.SetKeys].
func (g *Gossip) UseKey(key []byte) error {
	return g.changeKeys(key, func(keys [][]byte, at int) ([][]byte, error) {
		if at < 0 {
			return nil, fmt.Errorf("gossip: use key: %w: it is not installed: install it on every node first", ErrKey)
		}
		keys[0], keys[at] = keys[at], keys[0]
		return keys, nil
	})
}

// RemoveKey removes an installed key, but not the one that encrypts. Errors wrap ErrKey or ErrNotEncrypted.
//
// Deprecated: use [Gossip.SetKeys].
func (g *Gossip) RemoveKey(key []byte) error {
	return g.changeKeys(key, func(keys [][]byte, at int) ([][]byte, error) {
		if at <= 0 {
			return nil, fmt.Errorf("gossip: remove key: %w: it is not installed, or it encrypts: use another one first", ErrKey)
		}
		return slices.Delete(keys, at, at+1), nil
	})
}

// changingKeys is held from reading the keys until they are set.
var changingKeys sync.Mutex

// changeKeys sets the keys that change returns. at is the position of key among the present ones, or -1.
func (g *Gossip) changeKeys(key []byte, change func(keys [][]byte, at int) ([][]byte, error)) error {
	changingKeys.Lock()
	defer changingKeys.Unlock()
	keys := g.Keys()
	if keys == nil {
		return fmt.Errorf("gossip: change keys: %w: restart every node with Config.Keys", ErrNotEncrypted)
	}
	keys, err := change(keys, slices.IndexFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }))
	if err != nil {
		return err
	}
	return g.SetKeys(keys)
}
