package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	fleetview "github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// noticeTime is enough for the fleet to notice that a node is down.
const noticeTime = 15 * time.Second

func TestHazard431_GroupsServeWithoutAnyHolder(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.addUsers()
		r.addUser("archived", 3, onSubscribers)
		r.removeUser("archived", fleet.Keep())
		r.addUser("on-holders", 3, onHolders)
		delete(r.writes, "on-holders")
		r.stop(r.holders...)
		for range 2 {
			r.expectWrites(r.subscribers...)
			r.expectUnavailable(r.operator(), "on-holders")
			r.expectUnavailable(r.operator(), "archived")
			r.reboot(r.subscribers...)
		}
		r.reboot(r.holders...)
		r.removeUser("on-holders")
		r.expectWell()
	})
}

func TestHazard431_ASearchIgnoresRemovedGroups(t *testing.T) {
	withSubscribers(t, 3, func(r *subscriberRun) {
		stale := r.subscribers[0]
		r.addUser("removed", 1, onMachine(stale))
		r.addUser("recreated", 1, onMachine(stale))
		r.stop(stale)
		r.Wait(noticeTime)
		for _, user := range []string{"removed", "recreated"} { // the planner finishes this, so they are not retired
			r.mustOn(r.operator(), func(ctx context.Context, _ *fleet.Node) error {
				_, err := r.operator().undoer.Router.Propose(ctx, &catalog.SetPhase{Name: user, To: catalog.Removing})
				return err
			})
			delete(r.writes, user)
		}
		r.Wait(2 * noticeTime)
		r.addUser("recreated", 1, onMachine(r.operator()))
		r.expectWrites(r.operator())
		r.stop(r.holders...)
		r.reboot(r.subscribers...)
		r.expectWrites(r.subscribers...)
		r.expectUnavailable(r.operator(), "removed")
		r.reboot(r.holders...)
		r.expectWell()
	})
}

func TestHazard431_GroupsChangeBehindASubscriber(t *testing.T) {
	integration.Only(t)
	const away = time.Minute
	for name, disturb := range map[string]func(*subscriberRun, *machine){
		"connected": func(*subscriberRun, *machine) {},
		"cut off":   func(r *subscriberRun, m *machine) { r.cutOffFor(m.node, away) },
		"restarted": func(r *subscriberRun, m *machine) {
			r.stop(m)
			r.after(away, func() {
				m.node.away = false
				m.node.start()
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSubscribers(t, 3, func(r *subscriberRun) {
				stale := r.subscribers[0]
				for _, user := range []string{"moved", "moved-back", "recreated", "removed"} {
					r.addUser(user, 3, onSubscribers)
				}
				r.expectWrites(stale) // it caches the last two routes
				disturb(r, stale)
				back := r.now + int64(away) // its state cannot tell, since a duplicate heartbeat may revive it
				r.Wait(noticeTime)
				r.removeUser("removed")
				r.removeUser("recreated")
				r.addUser("recreated", 3, onHolders)
				r.place("moved", onHolders)
				r.place("moved-back", onHolders)
				r.await(func() string {
					g, _ := r.catalog.machine.Group("moved-back")
					return r.groupProblem(g)
				})
				if r.now >= back {
					r.t.Fatal("the subscriber has returned before its groups have moved")
				}
				r.place("moved-back", onSubscribers)
				r.Wait(time.Duration(back - r.now))
				r.awaitNodes()
				r.expectAbsent(stale, "removed")
				r.must(r.write(stale, "recreated", "recreated"))
				r.expectWell()
			})
		})
	}
}

func TestHazard431_AStandbyRecoversTheCatalog(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.addUsers()
		standby := r.subscribers[0]
		r.mustOn(standby, func(ctx context.Context, _ *fleet.Node) error {
			_, err := standby.undoer.Router.Role.HoldTable(ctx)
			return err
		})
		r.cutOffFor(standby.node, noticeTime)
		r.addUser("not-in-the-copy", 1, onMachine(r.operator()))
		r.stop(r.holders...)
		r.Wait(2 * noticeTime)
		r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
			return api.RecoverCatalog(ctx, "catalog", true)
		})
		r.awaitHolders()
		r.expectWrites(r.subscribers...)
		r.expectListings(r.subscribers...)
	})
}

func TestHazard431_SubscribersRecoverTheCatalogWithoutACopy(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		r.addUsers()
		late := r.subscribers[0]
		r.stop(late)
		r.recoverWithoutCopy()
		r.expectUnavailable(r.operator(), "on-"+late.name)
		r.reboot(late)
		r.expectWrites(r.subscribers...)
		r.expectListings(r.subscribers...)
		r.expectAbsent(late, "nobody")
	})
}

func TestHazard431_LostCopiesAreReplaced(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		r.plan.purgeAfter = noticeTime
		r.reboot(r.machines...)
		r.addUser("ann", 3, onSubscribers)
		stale := r.subscribers[0]
		r.stop(stale)
		r.Wait(2 * noticeTime)
		for _, lost := range r.holders {
			r.stop(lost)
			r.awaitHolders()
		}
		r.reboot(stale) // its head lists none of the present holders
		r.addUser("bob", 1, onMachine(r.operator()))
		r.expectWrites(stale)
		r.expectListings(stale)
		r.reboot(r.holders...)
		r.awaitHolders()
		r.expectWell()
	})
}

func TestHazard431_ListingsAreCompleteOrFail(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.addUsers()
		r.expectListings(r.subscribers...)
		r.stop(r.holders[0])
		r.Wait(noticeTime)
		r.expectListings(r.subscribers...)
		r.stop(r.holders[1])
		r.Wait(noticeTime)
		r.mustOn(r.operator(), r.listGroups)
		r.stop(r.holders[2])
		for range 2 {
			if r.on(r.operator(), r.listNames) == nil || r.on(r.operator(), r.listGroups) == nil {
				r.t.Error("a subscriber lists groups without any holder")
			}
			r.reboot(r.operator())
		}
	})
}

func TestHazard431_ASubscriberHoldsTheTableForEachBackup(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.addUsers()
		for range 2 {
			r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
				made, err := api.Backup(ctx, io.Discard, fleetview.BackupOptions{})
				if err == nil && made.Groups != len(r.writes) {
					r.t.Errorf("the backup has %d of %d groups", made.Groups, len(r.writes))
				}
				return err
			})
			r.awaitHolders()
		}
		r.expectWell()
	})
}

func TestHazard431_AStoredHeadKeepsAnIndexUnique(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.deployIndex()
		r.addUsers()
		r.await(r.problemOf)
		r.addUser("newer-than-the-head", 3, onSubscribers)
		r.stop(r.holders...)
		r.reboot(r.subscribers...)
		r.expectWrites(r.subscribers...)
		for _, m := range r.subscribers {
			r.must(r.write(m, "newer-than-the-head", "through-"+m.name))
			if err := r.write(m, "newer-than-the-head", "shared"); !errors.Is(err, group.ErrDuplicate) {
				r.t.Errorf("a duplicate through %s: %v", m.name, err)
			}
		}
	})
}

func TestHazard431_AStaleHeadLetsNoDuplicatePass(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		r.addUser("ann", 4, onSubscribers)
		stale := r.subscribers[0]
		r.deployIndex()
		r.stop(stale)
		r.Wait(noticeTime)
		r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
			return api.RebuildIndex(ctx, "user", "email", 2)
		})
		r.awaitIndex()
		r.addUser("bob", 3, onSubscribers) // only the new shards have this email
		r.stop(r.holders...)
		r.reboot(stale)
		r.expectWrites(stale)
		r.lead("ann", stale)
		if r.write(stale, "ann", "bob") == nil {
			r.t.Error("a leader with a stale head accepts a duplicate")
		}
		r.reboot(r.holders...)
		r.expectWell()
	})
}

func TestHazard431_NoListingIsPartialAfterARecovery(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 4, func(r *subscriberRun) {
		r.addUsers()
		r.stop(r.subscribers[0])
		r.recoverWithoutCopy()
		if r.on(r.operator(), r.listNames) == nil || r.on(r.operator(), r.listGroups) == nil {
			r.t.Error("a listing succeeds before all nodes have reported their groups")
		}
	})
}

func TestHazard431_ASubscriberBacksUpAndRemovesWithFullDisks(t *testing.T) {
	integration.Only(t)
	withSubscribers(t, 3, func(r *subscriberRun) {
		r.addUsers()
		for _, m := range r.holders {
			r.addUser("on-"+m.name, 1, onMachine(m))
		}
		for _, full := range [][]*machine{{r.operator()}, r.holders} {
			for _, m := range full {
				m.node.disk.fill(0)
				r.await(func() string {
					if m.node.log.Full() {
						return ""
					}
					long := strings.Repeat(fmt.Sprint(r.now), 400)
					return fmt.Sprint("the log is not full: ", r.write(m, "on-"+m.name, long))
				})
			}
			r.mustOn(r.operator(), func(ctx context.Context, api *fleet.Node) error {
				made, err := api.Backup(ctx, io.Discard, fleetview.BackupOptions{})
				if err == nil && made.Groups != len(r.writes) {
					r.t.Errorf("the backup has %d of %d groups", made.Groups, len(r.writes))
				}
				return err
			})
			r.operator().node.disk.hasRoom()
			r.Wait(noticeTime)
		}
		r.removeUser("shared")
	})
}
