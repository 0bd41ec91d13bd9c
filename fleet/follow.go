package fleet

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// SetFollowRule sets, replaces or removes the rule for a type, a prefix or both, see [group.Definition.LeadNearCallers]. The rule stays until it
// is changed again, and backups include it. A fleet can have 64 rules.
//
// The error is [group.ErrInvalidArgument] if the rule is not valid, and [group.ErrUnknownType] if no node has its type. It is [ErrRefused] if
// there are too many rules.
func (n *Node) SetFollowRule(ctx context.Context, rule view.FollowRule) error {
	return failed(n.do(ctx, control.Request{Follow: &rule}), "set the rule for following callers")
}

// FollowRules returns the rules of [Node.SetFollowRule], and then the types that ask to be led near their callers. The first entry that matches a
// group counts.
func (n *Node) FollowRules(ctx context.Context) ([]view.FollowRule, error) {
	return api.Ask(ctx, n.questions, api.FollowRules, api.About{})
}

// countCaller tells package homes of a call that has ended. Names without a group must not fill its tables, so only answers count.
func (n *Node) countCaller(name string, o *calloption.Options, err error) {
	if n.homes.InUse() && !o.Edit && isAnswered(err) {
		n.homes.Count(name, o.Type)
	}
}

// countReader is countCaller for a query, which may not need the leader.
func (n *Node) countReader(name string, opts []group.CallOption, err error) {
	if !n.homes.InUse() {
		return
	}
	if o := calloption.Resolve(opts); o.Read != calloption.Local && o.Read != calloption.Stale {
		n.countCaller(name, &o, err)
	}
}

// countSteps is countCaller for each step of a transaction.
func (n *Node) countSteps(encoded []byte, err error) {
	if !n.homes.InUse() || err != nil {
		return
	}
	steps, _ := typedef.StepsFormat.Decode(encoded) // the transaction has succeeded
	for _, step := range steps {
		n.homes.Count(step.Group, step.Type)
	}
}

// isAnswered reports whether a group's machine has answered a call.
func isAnswered(err error) bool {
	if err == nil {
		return true
	}
	_, answered := errors.AsType[*group.MachineError](err)
	return answered
}
