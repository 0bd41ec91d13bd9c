// Package admintest has a fake Node for tests of the admin API and its clients. It is a
// small fleet in memory that can be made to fail.
package admintest

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

var _ httpapi.Node = (*Node)(nil)

// Node is a fleet of three nodes, a, b and c in the zones z1, z2 and z3, with the groups
// orders (a counter) and stock (kv, without a leader). Its methods read the fields with a
// lock held. Use Do to change them.
type Node struct {
	mu      sync.Mutex
	changed chan struct{}

	Fleet    view.Status
	Groups   []view.GroupStatus
	Refused  []view.Refused
	EventLog []view.Event
	Counter  int64
	// Balancing is balanced at the beginning.
	Balancing Balancing
	// Backups counts the backups. Each has another ID.
	Backups int
	// Verdicts are those of the next backups.
	Verdicts []backup.Verdict
	// Kept are the archives.
	Kept []view.Archive
	// Recovery is the answer to CatalogRecovery.
	Recovery view.CatalogRecovery
	// Erase is the answer to EraseProgress.
	Erase view.Erase
	// Drains are the answers to DrainProgress, each used once. The last one is repeated.
	Drains []view.DrainProgress
	// AtRisk are the groups in the answer to Check, for every node.
	AtRisk []view.GroupAtRisk
	// CheckProblems are the problems in that answer.
	CheckProblems []view.Problem
	// NotReady are the groups in the answer to NodeDetail, for every node.
	NotReady []view.NotReady
	// Fail maps the name of a method or question to the error that it returns. "*" stands
	// for all of them.
	Fail map[string]error
	// Calls are the methods and questions that were called, with their arguments.
	Calls []string
	// Hold, if set, blocks each method and question until it can receive from Hold, or
	// until the context ends.
	Hold chan struct{}
	// OpeningError, ReadyError and LiveError are returned by Opening, Ready and Live.
	OpeningError, ReadyError, LiveError error
}

// Began is the start time of everything in the fleet.
var Began = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// New returns a fleet as Node describes it.
func New() *Node {
	n := &Node{changed: make(chan struct{}), Fail: make(map[string]error)}
	n.Fleet = view.Status{
		FleetID: 0xf1ee7, Node: "a", Groups: 2, GroupsWithoutLeader: 1, GroupsAtRisk: 1, Members: 6, MovesInFlight: 1,
		Catalog:  view.Catalog{Leader: "a", Term: 3, Voters: []string{"a", "b", "c"}},
		Problems: []view.Problem{{Kind: "no_leader", Thing: "stock", Reason: "no leader for 12s", Remedy: "see fleetctl group show stock"}},
	}
	for i, name := range []string{"a", "b", "c"} {
		n.Fleet.Nodes = append(n.Fleet.Nodes, view.Node{
			ID: ident.NodeID(0x10 + i), Name: name, Zone: fmt.Sprintf("z%d", i+1), State: "active", Alive: true,
			Members: 2, Leaders: 1 - min(1, i), Weight: 1, Since: Began, Addr: fmt.Sprintf("127.0.0.1:%d", 7100+i),
			Labels: map[string]string{"http": fmt.Sprintf("http://127.0.0.1:%d", 8100+i), "rack": "7"},
		})
	}
	n.Groups = []view.GroupStatus{newGroup("orders", 2, "counter", "a"), newGroup("stock", 3, "kv", "")}
	n.Groups[0].Pending = &view.Pending{
		Tables: []view.Table{},
		Timers: 11, FirstTimers: []view.Timer{{At: Began, Operation: "expire", Key: "eve"}},
		Effects: 12, OldestEffects: []view.Effect{{Action: "notify", Key: "ana", ID: "0000000000000002-1", Failures: 3, Error: "no route to host"}},
	}
	n.EventLog = []view.Event{
		{Seq: 1, Time: Began, Kind: "node_joined", Node: "a", Detail: "in zone z1"},
		{Seq: 2, Time: Began.Add(time.Second), Kind: "group_added", Group: "orders", Detail: "counter, 3 replicas"},
	}
	n.Drains = []view.DrainProgress{{Done: true}}
	n.Balancing = balanced()
	return n
}

func newGroup(name string, id ident.GroupID, typeName, leader string) view.GroupStatus {
	g := view.GroupStatus{Name: name, GroupID: id, Type: typeName, Replicas: 3, Leader: leader, Term: 4, Commit: 17, Target: []string{"a", "b", "c"}, Preferred: "a"}
	for i, node := range g.Target {
		role := "voter"
		if node == leader {
			role = "leader"
		}
		g.Members = append(g.Members, view.Member{Node: node, Zone: fmt.Sprintf("z%d", i+1), MemberID: ident.MemberID(i + 1), Role: role, Applied: 17 - uint64(i), Lag: uint64(i)})
	}
	return g
}

// Do runs f with the lock held.
func (n *Node) Do(f func(n *Node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n)
	close(n.changed)
	n.changed = make(chan struct{})
}

// Called returns the calls so far.
func (n *Node) Called() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.Calls)
}

// AwaitCall waits until Calls has an entry that begins with prefix. It returns an error if the
// context ends before.
func (n *Node) AwaitCall(ctx context.Context, prefix string) error {
	for {
		n.mu.Lock()
		changed := n.changed
		found := slices.ContainsFunc(n.Calls, func(c string) bool { return strings.HasPrefix(c, prefix) })
		n.mu.Unlock()
		if found {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("await the call %q: %w", prefix, ctx.Err())
		}
	}
}

func (n *Node) begin(ctx context.Context, method string, args ...any) error {
	n.mu.Lock()
	n.Calls = append(n.Calls, strings.TrimSpace(method+" "+strings.TrimSuffix(fmt.Sprintln(args...), "\n")))
	close(n.changed)
	n.changed = make(chan struct{})
	hold, err := n.Hold, n.Fail[method]
	if err == nil {
		err = n.Fail["*"]
	}
	n.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

func notFound(what, name string) error {
	return httpapi.NewError(httpapi.KindNotFound, "list what there is: fleetctl "+what+" ls", fmt.Errorf("there is no %s %q", what, name))
}

// node returns the index of a node.
func (n *Node) node(name string) (int, error) {
	for i, v := range n.Fleet.Nodes {
		if v.Name == name || v.ID.String() == name {
			return i, nil
		}
	}
	return 0, notFound("node", name)
}

func (n *Node) group(name string) (int, error) {
	i := slices.IndexFunc(n.Groups, func(g view.GroupStatus) bool { return g.Name == name })
	if i < 0 {
		return 0, notFound("group", name)
	}
	return i, nil
}

func (n *Node) setState(ctx context.Context, method, node, state string) error {
	if err := n.begin(ctx, method, node); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i, err := n.node(node)
	if err == nil {
		n.Fleet.Nodes[i].State, n.Fleet.Nodes[i].Drained = state, method == "Drain"
	}
	return err
}

// Change implements httpapi.Node.
func (n *Node) Change(ctx context.Context, act func(context.Context) error) error { return act(ctx) }

// Drain carries out a write, see Writes.
func (n *Node) Drain(ctx context.Context, node string) error {
	return n.setState(ctx, "Drain", node, "draining")
}

// Undrain carries out a write, see Writes.
func (n *Node) Undrain(ctx context.Context, node string) error {
	return n.setState(ctx, "Undrain", node, "active")
}

// Scrub carries out a write, see Writes.
func (n *Node) Scrub(ctx context.Context, node string) error { return n.begin(ctx, "Scrub", node) }

// RequestErase carries out a write, see Writes.
func (n *Node) RequestErase(ctx context.Context) (uint64, error) {
	return 1, n.begin(ctx, "RequestErase")
}

// Forget carries out a write, see Writes.
func (n *Node) Forget(ctx context.Context, node string, force bool) error {
	if err := n.begin(ctx, "Forget", node, force); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i, err := n.node(node)
	if err != nil {
		return err
	}
	if n.Fleet.Nodes[i].Alive && !force {
		return httpapi.NewError(httpapi.KindRefused, "drain it first", fmt.Errorf("node %q is alive", node))
	}
	n.Fleet.Nodes = slices.Delete(slices.Clone(n.Fleet.Nodes), i, i+1)
	return nil
}

// AddGroup carries out a write, see Writes.
func (n *Node) AddGroup(ctx context.Context, name, typeName string, replicas int, restore bool, p group.Placement) error {
	if err := n.begin(ctx, "AddGroup", append([]any{name, typeName, replicas, restore}, placed(&p)...)...); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := n.group(name); err == nil {
		return httpapi.NewError(httpapi.KindExists, "", fmt.Errorf("a group %q exists", name))
	}
	g := newGroup(name, ident.GroupID(len(n.Groups)+2), typeName, "a")
	g.Replicas, g.Require, g.PreferLeader = replicas, p.Require, p.PreferLeader
	n.Groups = append(n.Groups, g)
	slices.SortFunc(n.Groups, func(a, b view.GroupStatus) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// AddGroups carries out a write, see Writes.
func (n *Node) AddGroups(ctx context.Context, names []string, typeName string, replicas int, p group.Placement) (added int, err error) {
	if err := n.begin(ctx, "AddGroups", append([]any{names, typeName, replicas}, placed(&p)...)...); err != nil {
		return 0, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range names {
		if _, err := n.group(name); err == nil {
			continue
		}
		n.Groups = append(n.Groups, view.GroupStatus{Name: name, Type: typeName, Replicas: replicas, Require: p.Require, PreferLeader: p.PreferLeader, Unused: true})
		added++
	}
	slices.SortFunc(n.Groups, func(a, b view.GroupStatus) int { return strings.Compare(a.Name, b.Name) })
	return added, nil
}

// ForceRemoveGroup carries out a write, see Writes.
func (n *Node) ForceRemoveGroup(ctx context.Context, name string, keep bool) error {
	if err := n.begin(ctx, "Force"); err != nil {
		return err
	}
	return n.RemoveGroup(ctx, name, keep)
}

// RemoveGroup carries out a write, see Writes.
func (n *Node) RemoveGroup(ctx context.Context, name string, keep bool) error {
	if err := n.begin(ctx, "RemoveGroup", name, keep); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i, err := n.group(name)
	if err != nil {
		return err
	}
	n.Groups = slices.Delete(slices.Clone(n.Groups), i, i+1)
	return nil
}

// placed is how Calls show a placement: not at all if there is none.
func placed(p *group.Placement) []any {
	if p == nil || len(p.Require)+len(p.PreferLeader) == 0 {
		return nil
	}
	return []any{p.Require, p.PreferLeader}
}

// ChangeGroups carries out a write, see Writes.
func (n *Node) ChangeGroups(ctx context.Context, names []string, replicas int, p *group.Placement) error {
	if err := n.begin(ctx, "ChangeGroups", append([]any{names, replicas}, placed(p)...)...); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var missing error
	for _, name := range names {
		i, err := n.group(name)
		if err != nil {
			missing = err
			continue
		}
		if replicas != 0 {
			n.Groups[i].Replicas = replicas
		}
		if p != nil {
			n.Groups[i].Require, n.Groups[i].PreferLeader = p.Require, p.PreferLeader
		}
	}
	return missing
}

// TransferLeader carries out a write, see Writes.
func (n *Node) TransferLeader(ctx context.Context, name, to string) error {
	if err := n.begin(ctx, "TransferLeader", name, to); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	i, err := n.group(name)
	if err != nil {
		return err
	}
	at, err := n.node(to)
	if err == nil {
		n.Groups[i].Leader = n.Fleet.Nodes[at].Name
	}
	return err
}

// Recover carries out a write, see Writes.
func (n *Node) Recover(ctx context.Context, name, confirm string) error {
	if err := n.begin(ctx, "Recover", name, confirm); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := n.group(name)
	return err
}

// SkipCommands carries out a write, see Writes.
func (n *Node) SkipCommands(ctx context.Context, name, confirm string, positions ...string) error {
	return n.begin(ctx, "SkipCommands", name, confirm, positions)
}

// ReleaseGroup carries out a write, see Writes.
func (n *Node) ReleaseGroup(ctx context.Context, name string) error {
	return n.begin(ctx, "ReleaseGroup", name)
}

// RecoverCatalog carries out a write, see Writes.
func (n *Node) RecoverCatalog(ctx context.Context, confirm string, ignoreSilent bool) error {
	return n.begin(ctx, "RecoverCatalog", confirm, ignoreSilent)
}

// DropArchive carries out a write, see Writes.
func (n *Node) DropArchive(ctx context.Context, name string) error {
	if err := n.begin(ctx, "DropArchive", name); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	before := len(n.Kept)
	n.Kept = slices.DeleteFunc(slices.Clone(n.Kept), func(a view.Archive) bool { return a.Name == name })
	if len(n.Kept) == before {
		return notFound("archive", name)
	}
	return nil
}

type counter struct{ Value int64 }

var counters = group.Define("counter", func() *counter { return new(counter) })

func init() {
	group.Command(counters, "add", func(c *counter, by int64) (int64, error) { c.Value += by; return c.Value, nil })
	group.Query(counters, "get", func(c *counter, _ group.None) (int64, error) { return c.Value, nil })
}

// Types implements httpapi.Node.
func (n *Node) Types() []group.Type { return []group.Type{counters} }

// of returns the group of an operation, and its type if the caller gave one.
func of(o httpapi.Operation) string {
	if o.Type == "" {
		return o.Group
	}
	return o.Group + ":" + o.Type
}

// CallJSON implements httpapi.Node. The only command is add, for a counter.
func (n *Node) CallJSON(ctx context.Context, o httpapi.Operation, commandID string) ([]byte, error) {
	if err := n.begin(ctx, "CallJSON", of(o), o.Name, string(o.Argument), commandID+keyed(o.Key)); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := n.group(o.Group); err != nil {
		return nil, err
	}
	if o.Name != "add" {
		return nil, httpapi.NewError(httpapi.KindNotFound, "its commands are: add", fmt.Errorf("a counter has no command %q", o.Name))
	}
	var by int64
	if err := json.Unmarshal(o.Argument, &by); err != nil {
		return nil, httpapi.NewError(httpapi.KindInvalid, "give a whole number", fmt.Errorf("the argument of add: %v", err))
	}
	n.Counter += by
	return fmt.Append(nil, n.Counter), nil
}

// QueryJSON implements httpapi.Node. Every query returns the counter.
func (n *Node) QueryJSON(ctx context.Context, o httpapi.Operation, local bool, stale time.Duration) ([]byte, error) {
	if err := n.begin(ctx, "QueryJSON", of(o), o.Name, string(o.Argument), local, stale); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := n.group(o.Group); err != nil {
		return nil, err
	}
	return fmt.Append(nil, n.Counter), nil
}

// WatchJSON implements httpapi.Node: get on a counter.
func (n *Node) WatchJSON(ctx context.Context, o httpapi.Operation) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		err := n.begin(ctx, "WatchJSON", of(o), o.Name, string(o.Argument))
		for told := int64(-1); ; {
			n.mu.Lock()
			changed, counter := n.changed, n.Counter
			if err == nil {
				_, err = n.group(o.Group)
			}
			n.mu.Unlock()
			if err != nil {
				yield(nil, err)
				return
			}
			if counter != told && !yield(fmt.Append(nil, counter), nil) {
				return
			}
			told = counter
			select {
			case <-changed:
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
	}
}

// Events implements httpapi.Node.
func (n *Node) Events(ctx context.Context, after uint64, wait bool) ([]view.Event, error) {
	if err := n.begin(ctx, "Events", after, wait); err != nil {
		return nil, err
	}
	for {
		n.mu.Lock()
		changed := n.changed
		var out []view.Event
		for _, e := range n.EventLog {
			if e.Seq > after {
				out = append(out, e)
			}
		}
		n.mu.Unlock()
		if len(out) > 0 || !wait {
			return out, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Note implements httpapi.Node.
func (n *Node) Note(e view.Event) {
	n.Do(func(n *Node) {
		e.Seq, e.Time = uint64(len(n.EventLog)+1), Began
		n.EventLog = append(n.EventLog, e)
	})
}

// Opening implements httpapi.Node.
func (n *Node) Opening() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.OpeningError
}

// Ready implements httpapi.Node.
func (n *Node) Ready() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ReadyError
}

// CaughtUp implements httpapi.Node.
func (n *Node) CaughtUp(context.Context) error { return n.Ready() }

// Live implements httpapi.Node.
func (n *Node) Live() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.LiveError
}
