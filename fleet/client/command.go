package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

const (
	// togetherCommands is how many commands of one call of Commands are under way at a time.
	togetherCommands = 1000
	// briefTimeout limits a transaction without a key of the caller. A group keeps the client's own key for twice as long.
	briefTimeout = 5 * time.Minute
)

// Command replicates a command in a group, and returns the answer of the group's machine. The command is tried again, at other nodes, until
// ctx ends or, if ctx has no deadline, until [Config].CallTimeout is over. All attempts have the same id or key, so it is applied at most
// once. The error is a [group.MachineError] if the machine returned it, and otherwise a [group.CallError].
func (c *Client) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	stray.Command(name, command, opts)
	a, err := c.admit("command", name, opts)
	if err != nil {
		return nil, err
	}
	result, err := c.command(ctx, name, command, opts)
	c.leave(&a, err)
	return result, err
}

func (c *Client) command(ctx context.Context, name string, command []byte, opts []group.CallOption) ([]byte, error) {
	k := c.newCall("command", callstream.Command, name, command, opts)
	o := &k.request.Options
	if o.Transaction {
		k.op = "transaction"
	}
	if !o.Transaction && o.Key == "" && group.CommandID(o.CommandID).IsZero() {
		return k.run(ctx, k.inSession)
	}
	k.attempts = attempts.Begin(attempts.Plan{Safeguard: k.request.Safeguard()})
	switch {
	case k.attempts.Safeguard() == attempts.GivenID:
		k.id = o.CommandID
		return k.run(ctx, k.repeat)
	case o.Key == "":
		return k.run(ctx, k.briefly)
	}
	return k.run(ctx, k.withKey)
}

// Commands is like Command for many commands of one group, and returns the result of each in the same order. They may be applied in
// another order. It has up to 1000 of them under way at a time.
func (c *Client) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	if o := calloption.Resolve(opts); o.Key != "" || !group.CommandID(o.CommandID).IsZero() {
		cause := fmt.Errorf("%d commands with the same id or key: send each in a call of its own: %w", len(commands), group.ErrInvalidArgument)
		return slices.Repeat([]group.Result[[]byte]{{Err: &group.CallError{Op: "command", Group: name, Outcome: group.Final, Err: cause}}}, len(commands))
	}
	if len(commands) == 0 {
		return []group.Result[[]byte]{}
	}
	stray.Command(name, nil, opts)
	a, err := c.admit("command", name, nil)
	if err != nil {
		return slices.Repeat([]group.Result[[]byte]{{Err: err}}, len(commands))
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	results := make([]group.Result[[]byte], len(commands))
	var taken atomic.Int64
	var senders sync.WaitGroup
	for range min(len(commands), togetherCommands) {
		senders.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(commands)); i = taken.Add(1) - 1 {
				results[i].Value, results[i].Err = c.command(ctx, name, commands[i], opts)
			}
		})
	}
	senders.Wait()
	c.leave(&a, results[0].Err)
	return results
}

// withKey sends a command or transaction that its key makes safe to repeat.
func (k *call) withKey(ctx context.Context) ([]byte, error) {
	a, _, err := k.send(ctx, &k.request, &k.attempts)
	if a == nil {
		return nil, err
	}
	if err != nil && k.request.Options.Transaction && a.Failure.Group != "" {
		k.request.Name = a.Failure.Group // for the error
	}
	return a.Body, err
}

// briefly is withKey for a transaction whose key is the client's own.
func (k *call) briefly(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, briefTimeout)
	defer cancel()
	key, done := k.client.keys.take()
	defer done()
	k.request.Options.Key = key
	return k.withKey(ctx)
}

// repeat sends a command with the id that the caller has given.
func (k *call) repeat(ctx context.Context) ([]byte, error) {
	a, _, err := k.send(ctx, &k.request, &k.attempts)
	if !k.attempts.KeepsID(err) {
		k.client.groups.repeated(k.entry, k.id)
	}
	if a == nil {
		return nil, err
	}
	return a.Body, err
}

// inSession sends a command with an id from the client's session. It takes another id only if a node says that the first one will never
// be applied.
func (k *call) inSession(ctx context.Context) ([]byte, error) {
	groups, q := k.client.groups, &k.request
	for {
		s, err := k.takeID(ctx)
		if err != nil {
			return nil, err
		}
		k.id = q.CommandID()
		a, step, err := k.send(ctx, q, &k.attempts)
		k.noteAnswer(a)
		switch {
		case err == nil:
			groups.done(s, q.Sequence)
			return a.Body, nil
		case step == attempts.Renew:
			k.created = k.created || (a != nil && a.Session.Created)
			groups.renew(s, q.Sequence, errors.Is(err, group.ErrSessionExpired))
			k.last = errors.New(err.Error()) // not the error of the call, so it must not match
			if err = k.pause(ctx); err == nil {
				continue
			}
		case k.attempts.KeepsID(err):
			groups.retain(s, q.Sequence)
		default:
			groups.done(s, q.Sequence)
		}
		return nil, err
	}
}

// takeID gives the request an id. If the client has no session with the group, one call asks for it, and the others wait.
func (k *call) takeID(ctx context.Context) (*session, error) {
	groups, q := k.client.groups, &k.request
	for waited := false; ; waited = true {
		s, opening, opens, err := groups.begin(k.entry, q)
		switch {
		case opening == nil:
			q.Session.Created = k.created
			return s, err
		case opens:
			open := *q
			open.Body = nil
			var got callstream.Session
			var final error
			opener := attempts.Begin(attempts.Plan{Safeguard: attempts.Harmless})
			a, step, err := k.send(ctx, &open, &opener)
			if err == nil {
				got, k.created = a.Session, k.created || a.Session.Created
			} else if step == attempts.Final {
				final = err
				k.attempts.On(attempts.RefusedForGood)
			}
			if groups.opened(k.entry, got, final); err != nil {
				return nil, err
			}
			continue
		}
		select {
		case <-opening.done:
		case <-ctx.Done():
			if s, _ := k.client.choose("", 0, nil); s == nil {
				return nil, fmt.Errorf("%w; %w", ctx.Err(), k.client.unreachable())
			}
			return nil, ctx.Err()
		}
		if waited && opening.final != nil { // the first opening may be older than this call, and than the group
			k.attempts.On(attempts.RefusedForGood)
			return nil, opening.final
		}
	}
}
