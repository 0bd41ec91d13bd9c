package engine

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// The whole state of a group travels as a stream, which is the body of a snapshot, see package rsm: the machine's state, the
// pending timers and effects, the group's time, rules and configuration. OpenState reads it from a member. LoadState makes it the
// first state of another group.
//
// All members of a loaded group begin with nothing, not even a configuration, so none of them can campaign. One gets the state by
// LoadState, as a snapshot of index 1. It campaigns, and sends the snapshot to the others like any leader. So only members with the state
// can lead, and once the group has committed an entry, a majority has the state on its disks.

// OpenState returns the state of this node's member with everything that the member had applied before the call, at one index. It
// takes a snapshot, unless the newest one is as new. The caller reads the stream from there at its own pace: that uses no memory,
// and keeps nothing else from going on. The caller closes the stream. If the group has ended itself, the error is ErrEnded.
// If the member would have to be loaded while there is no memory for that, it is ErrMemoryShort.
//
// If the disk has no room for a snapshot, or takes none, the state comes from memory. So does one with rows on disk.
func (h *Snapshots) OpenState(ctx context.Context, g ident.GroupID) (applier.StateInfo, io.ReadCloser, error) {
	m, u := h.find(g)
	if u != nil {
		c := u.Common
		if c.Sealed == lifecycle.EndedSeal {
			return applier.StateInfo{}, nil, fmt.Errorf("group %q: %w", u.Name, protocol.ErrEnded)
		}
		k := store.Key{Group: g, Member: c.Member}
		have, found, err := h.store.SnapshotInfo(k)
		if err != nil || found && have.Index == u.Index {
			return h.openSnapshot(k)
		}
		if s, body, err := h.loader.records.ReadState(g, u); err == nil { // the log has more
			info, state, err := describeState(s, io.NopCloser(bytes.NewReader(body)))
			if err == nil && info.Sealed == lifecycle.EndedSeal {
				return applier.StateInfo{}, nil, fmt.Errorf("group %q: %w", u.Name, protocol.ErrEnded)
			}
			return info, state, err
		}
		if m, err = h.loader.loadedForBackup(ctx, g); err != nil {
			return applier.StateInfo{}, nil, err
		}
		if u.Tail > 0 {
			defer m.whileRunning(m.leaveAtOnce) // a backup may load very many
		}
	}
	if m == nil {
		return applier.StateInfo{}, nil, h.loader.directory.absence(g)
	}
	ctx, cancel := m.applier.UntilStuck(ctx)
	defer cancel()
	if ctx.Err() != nil {
		return applier.StateInfo{}, nil, context.Cause(ctx)
	}
	info, state, err := h.openLoaded(ctx, m)
	if errors.Is(err, context.Canceled) {
		err = cmp.Or(context.Cause(ctx), err)
	}
	return info, state, err
}

func (h *Snapshots) openLoaded(ctx context.Context, m *member) (info applier.StateInfo, state io.ReadCloser, err error) {
	saved := false
	if !h.wal.Tight() && !h.health.StoreFull() && !m.disk.Damaged() && !m.applier.Snapshots.ExportsFromMemory(ctx) {
		saved, err = m.applier.Snapshots.Save(ctx)
	}
	if saved {
		return h.openSnapshot(m.spec.Key())
	}
	if err == nil {
		info, state, err = m.applier.Snapshots.OpenMemory(ctx)
	}
	if errors.Is(err, applier.ErrUnloaded) {
		return h.OpenState(ctx, m.spec.Group)
	}
	return info, state, err
}

func (h *Snapshots) openSnapshot(k store.Key) (applier.StateInfo, io.ReadCloser, error) {
	s, body, err := h.disk.OpenSnapshot(k, func() { h.loader.mendSnapshot(k) })
	if err != nil {
		return applier.StateInfo{}, nil, err
	}
	return describeState(s, body)
}

func describeState(s store.Snapshot, body io.ReadCloser) (applier.StateInfo, io.ReadCloser, error) {
	info := applier.StateInfo{Index: s.Index, Term: s.Term, Size: s.Size}
	stream := bufio.NewReaderSize(body, int(min(s.Size, 64<<10))) // a backup opens very many small snapshots
	if err := info.Describe(stream); err != nil {
		return applier.StateInfo{}, nil, errors.Join(err, body.Close())
	}
	return info, struct {
		io.Reader
		io.Closer
	}{stream, body}, nil
}

// mendSnapshot has a damaged snapshot written again from memory. An unloaded member is loaded instead: it fails, and is rebuilt.
func (h *loader) mendSnapshot(k store.Key) {
	if m, u := h.find(k.Group); m != nil && m.spec.Key() == k {
		m.applier.Snapshots.ReplaceSnapshot()
	} else if u != nil {
		h.members.ForgetOrigin(k.Group)
		h.load(k.Group, false, 0, func(error) {
			if m := h.member(k.Group); m != nil { // a load that was under way may have succeeded without a damaged record
				h.snapshotWorkers.Push(func() { _ = m.saveRecord() })
			}
		})
	}
}

// ErrHasState is returned by LoadState if the member has a state already.
var ErrHasState = errors.New("the group has its first state already")

// LoadState gives a group, see Spec.Loaded, its first state through this node's member, which then campaigns. The group is closed, as
// by Seal with the given number. It is a new group: it has none of the sessions in the stream, its log begins at index 1, and its
// configuration is that of its Spec. Its time continues from that of the stream. If there is no member here yet, the error is
// group.ErrNoMember, and nothing was read from the stream.
func (h *Snapshots) LoadState(ctx context.Context, g ident.GroupID, number uint64, state io.Reader) error {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return err
	}
	// The stream can be read only once, so see first whether the member has started.
	if _, err := askMember(ctx, h.loader, g, func(m *member) (*member, error) { return m, nil }); errors.Is(err, ErrStopped) {
		return fmt.Errorf("group %q: its member has not started yet: %w", m.spec.Name, group.ErrNoMember)
	} else if err != nil {
		return err
	}
	config, err := rsm.DecodeConfig(m.spec.Config)
	if err != nil {
		return err
	}
	body, err := m.applier.Snapshots.WriteFirstState(config, number, state)
	if err != nil {
		return err
	}
	if _, err := workers.Await(ctx, h.exec, func(done func(struct{}, error)) {
		refuse := func(err error) {
			body.Writer.Abort()
			done(struct{}{}, err)
		}
		h.loader.onLoop(g, refuse, func(m *member) {
			if m.fenced != 0 || !m.core.Begin(m.spec.InitialMeta()) {
				refuse(fmt.Errorf("group %q: %w", m.spec.Name, ErrHasState))
				return
			}
			m.campaigns = true
			if config.ElectionTimeout > campaignRetry {
				m.repeatCampaign()
			}
			m.core.Output(&m.loop.out)
			m.install(body, m.loop.out.Write)
			m.loop.dispatch(m)
			m.loop.touch(m)
			done(struct{}{}, nil)
		})
	}); err != nil {
		return err
	}
	return m.applier.AwaitApplied(ctx, 1)
}

// campaignRetry is how long the member with a group's first state waits for votes at most.
const campaignRetry = 2 * time.Second

// repeatCampaign asks for votes again until the group has its first leader. Members that have not started yet miss a request, and
// the caller of LoadState does not wait as long as the longest election timeout.
func (m *member) repeatCampaign() {
	m.host.exec.AfterFunc(campaignRetry, func() {
		m.whileRunning(func() {
			if m.core.Leader() != 0 {
				return
			}
			if m.fenced == 0 && m.core.Role() == consensus.PreCandidate {
				m.core.Campaign()
				m.loop.touch(m)
			}
			m.repeatCampaign()
		})
	})
}
