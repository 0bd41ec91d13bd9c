package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
	"github.com/raftfleet/raftfleet/internal/testing/tuning"
	"github.com/raftfleet/raftfleet/placement"
)

// A subscriberRun is a scripted fleet with three holders, in which each node caches two routes.
type subscriberRun struct {
	*modeled
	t                    *testing.T
	holders, subscribers []*machine // at the start

	users    group.Type
	setEmail func(ctx context.Context, api *fleet.Node, user, email string) (writes int, err error)
	writes   map[string]int // that were acknowledged, for each user that exists
}

var onHolders, onSubscribers = map[string]string{"role": "holder"}, map[string]string{"role": "subscriber"}

func onMachine(m *machine) map[string]string { return map[string]string{"machine": m.name} }

func withSubscribers(t *testing.T, subscribers int, script func(*subscriberRun)) {
	t.Parallel()
	for seed := range max(tuning.Runs[uint64](1, 6), *fleetSeeds) {
		seed += rig.FirstSubscribing + firstSeed(t)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := modelPlan(seed)
			p.Size.Nodes, p.callTimeout = 3+subscribers, 8*time.Second
			r := &subscriberRun{modeled: &modeled{newWorld(p).newFleet()}, t: t, writes: make(map[string]int)}
			defer r.destroy()
			r.defineUsers(false)
			r.startNodes()
			r.labelRoles()
			script(r)
			r.must(nil)
		})
	}
}

// defineUsers sets the program that nodes run from their next start on.
func (r *subscriberRun) defineUsers(uniqueEmails bool) {
	type user struct {
		Email  string
		Writes int
	}
	users := group.DefineObject("user", func() *user { return new(user) })
	set := group.Command(users, "set", func(u *user, email string) (int, error) {
		u.Email = email
		u.Writes++
		return u.Writes, nil
	})
	if uniqueEmails {
		group.GlobalStateIndex(users, "email", func(u user) string { return u.Email }).Unique()
	}
	r.users, r.program = users, func(*node) []group.Type { return []group.Type{users} }
	r.setEmail = func(ctx context.Context, api *fleet.Node, user, email string) (int, error) {
		return set.Call(ctx, api, user, email)
	}
}

// labelRoles gives the nodes the labels by which scripts place replicas.
func (r *subscriberRun) labelRoles() {
	r.awaitHolders()
	for _, m := range r.machines {
		m.fixedLabels = onMachine(m)
		if slices.Contains(r.catalog.machine.Holders(), m.node.id) {
			r.holders = append(r.holders, m)
			maps.Copy(m.fixedLabels, onHolders)
		} else {
			r.subscribers = append(r.subscribers, m)
			maps.Copy(m.fixedLabels, onSubscribers)
		}
	}
	r.reboot(r.machines...)
	r.awaitNodes()
}

// must ends the test after an error or a violated invariant.
func (r *subscriberRun) must(err error) {
	r.t.Helper()
	if r.failure != nil {
		err = r.failure
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// await waits until problem returns an empty string.
func (r *subscriberRun) await(problem func() string) {
	r.t.Helper()
	for end := r.now + int64(2*time.Minute); problem() != ""; r.Wait(time.Second) {
		r.must(nil)
		if r.now > end {
			r.t.Fatal(problem())
		}
	}
}

// awaitHolders waits until exactly three running nodes have a copy, and vote.
func (r *subscriberRun) awaitHolders() {
	r.t.Helper()
	r.await(func() string {
		copies, voters := 0, 0
		for _, m := range r.serving() {
			if info, hosted := m.node.host.Directory.Info(r.catalog.id); hosted {
				copies++
				if info.Config != nil && !info.Config.Joint() && info.Config.IsVoter(consensus.MemberID(info.Member)) {
					voters++
				}
			}
		}
		if copies == 3 && voters == 3 {
			return ""
		}
		return fmt.Sprintf("%d running nodes have a copy of the catalog, and %d vote", copies, voters)
	})
}

// expectWell waits until each node has exactly the replicas that the catalog lists. Then it uses every node.
func (r *subscriberRun) expectWell() {
	r.t.Helper()
	r.await(r.problemOf)
	r.expectWrites(r.machines...)
	r.expectListings(r.machines...)
}

func (r *subscriberRun) stop(machines ...*machine) {
	for _, m := range machines {
		m.node.away = true
		r.restart(m.node)
	}
}

func (r *subscriberRun) reboot(machines ...*machine) {
	r.stop(machines...)
	for _, m := range machines {
		m.node.away = false
		m.node.start()
	}
	r.Wait(5 * time.Second)
}

// on runs do in a machine's process, and waits for it.
func (r *subscriberRun) on(m *machine, do func(context.Context, *fleet.Node) error) error {
	return r.through([]*machine{m}, func(ctx context.Context, _ *machine, api *fleet.Node) error {
		return do(ctx, api)
	})
}

func (r *subscriberRun) mustOn(m *machine, do func(context.Context, *fleet.Node) error) {
	r.t.Helper()
	r.must(r.on(m, do))
}

// operator returns the subscriber that changes the fleet. Scripts disturb the first one.
func (r *subscriberRun) operator() *machine { return r.subscribers[1] }

func (r *subscriberRun) addUser(user string, replicas int, labels map[string]string) {
	r.t.Helper()
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		where := fleet.WithPlacement(group.Placement{Require: labels})
		return api.AddConsensusGroup(ctx, user, replicas, r.users, where)
	})
	r.must(r.write(r.operator(), user, user))
}

// addUsers adds more users than a cache has routes. No holder has a replica of them.
func (r *subscriberRun) addUsers() {
	r.t.Helper()
	r.addUser("shared", 3, onSubscribers)
	for _, m := range r.subscribers {
		r.addUser("on-"+m.name, 1, onMachine(m))
	}
}

func (r *subscriberRun) removeUser(user string, opts ...fleet.RemoveOption) {
	r.t.Helper()
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		return api.RemoveConsensusGroup(ctx, user, opts...)
	})
	delete(r.writes, user)
}

// place begins to move a group, which may be the shard of an index.
func (r *subscriberRun) place(name string, labels map[string]string) {
	r.t.Helper()
	l := catalog.Labels{Require: placement.LabelsOf(labels)}
	r.balancing.groups = append(r.balancing.groups, labelsSetting(name, l))
	r.mustOn(r.operator(), func(ctx context.Context, _ *fleet.Node) error {
		change := &catalog.ChangeGroups{Names: []string{name}, SetLabels: true, Labels: l}
		_, err := r.operator().undoer.Router.Propose(ctx, change)
		return err
	})
}

// lead transfers the leadership of a user without the catalog.
func (r *subscriberRun) lead(user string, to *machine) {
	r.t.Helper()
	g := r.groupOf(r.nameOf(user).group)
	r.await(func() string {
		r.must(r.write(to, user, user)) // so that it is awake
		from := g.leader()
		if from == to.node {
			return ""
		}
		if from != nil {
			from.host.Lifecycle.Transfer(g.id, to.node.id, func(error) {})
			from.busy()
		}
		return to.name + " does not lead " + user
	})
}

// write checks that a successful command has reached the group with all earlier writes of the user.
func (r *subscriberRun) write(m *machine, user, email string) error {
	return r.on(m, func(ctx context.Context, api *fleet.Node) error {
		got, err := r.setEmail(ctx, api, user, email)
		if err != nil {
			return err
		}
		r.writes[user]++
		if got != r.writes[user] {
			r.violate(Kept, "%s has %d writes through %s, want %d", user, got, m.name, r.writes[user])
		}
		return nil
	})
}

func (r *subscriberRun) expectWrites(through ...*machine) {
	r.t.Helper()
	for _, m := range through {
		for _, user := range slices.Sorted(maps.Keys(r.writes)) {
			r.must(r.write(m, user, user))
		}
	}
}

func (r *subscriberRun) expectUnavailable(m *machine, user string) {
	r.t.Helper()
	if err := r.write(m, user, user); err == nil || errors.Is(err, group.ErrNoGroup) {
		r.t.Fatalf("a call of %s through %s returns %v, want it to be unavailable", user, m.name, err)
	}
}

func (r *subscriberRun) expectAbsent(m *machine, user string) {
	r.t.Helper()
	if err := r.write(m, user, user); !errors.Is(err, group.ErrNoGroup) {
		r.t.Fatalf("a call of %s through %s returns %v, want it to be absent", user, m.name, err)
	}
}

// listNames fails the run if GroupNames succeeds with an incomplete list.
func (r *subscriberRun) listNames(ctx context.Context, api *fleet.Node) error {
	return r.checkListing(api.GroupNames(ctx, "user", group.Filter{}, 100))
}

// listGroups is listNames for ListGroups, which needs no leader of the catalog.
func (r *subscriberRun) listGroups(ctx context.Context, api *fleet.Node) error {
	groups, err := api.ListGroups(ctx, fleet.GroupFilter{Type: "user"}, "", 100)
	var names []string
	for _, g := range groups {
		names = append(names, g.Name)
	}
	return r.checkListing(names, err)
}

func (r *subscriberRun) checkListing(got []string, err error) error {
	if want := slices.Sorted(maps.Keys(r.writes)); err == nil && !slices.Equal(got, want) {
		r.violate(Kept, "a node lists %v, want %v", got, want)
	}
	return err
}

func (r *subscriberRun) expectListings(through ...*machine) {
	r.t.Helper()
	for _, m := range through {
		r.mustOn(m, r.listNames)
		r.mustOn(m, r.listGroups)
	}
}

// deployIndex makes emails unique.
func (r *subscriberRun) deployIndex() {
	r.twoBuilds = true
	r.defineUsers(true)
	r.reboot(r.machines...)
	r.awaitIndex()
}

// awaitIndex waits until the index is ready, and moves its shards to the subscribers.
func (r *subscriberRun) awaitIndex() {
	r.t.Helper()
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		return api.AwaitIndex(ctx, "user", "email")
	})
	r.Wait(noticeTime)
	for _, g := range r.catalog.machine.Groups("", 0) {
		if g.Type != "user" {
			r.place(g.Name, onSubscribers)
		}
	}
	r.Wait(noticeTime)
}

// recoverWithoutCopy loses all holders, and recovers the catalog from a head.
func (r *subscriberRun) recoverWithoutCopy() {
	r.t.Helper()
	r.stop(r.holders...)
	r.Wait(2 * noticeTime)
	r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
		return api.RecoverCatalog(ctx, "without-copy", false)
	})
	r.awaitHolders()
	for _, m := range r.holders {
		r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
			return api.Forget(ctx, m.name, true)
		})
	}
}
