package fleet

import (
	"context"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Effects lists the oldest pending effects that match, also those of groups that have ended. limit is at most 1000; 0 means 20. The leaders
// of the groups answer, so a group without a leader is missing.
func (n *Node) Effects(ctx context.Context, f view.EffectFilter, limit int) (view.Effects, error) {
	return api.Ask(ctx, n.questions, api.Effects, api.About{Group: f.Group, Type: f.Type, Action: f.Action, Effect: f.ID, Limit: limit})
}

// RetryEffects tries the effects that match and wait after a failure at once, and returns how many. It does not wait for the attempts, and
// interrupts none. An empty filter selects all effects. Errors are as for [Node.CancelEffects].
func (n *Node) RetryEffects(ctx context.Context, f view.EffectFilter) (int, error) {
	return n.changeEffects(ctx, "retry", effects.Change{Filter: effects.Filter(f)})
}

// CancelEffects removes the pending effects that match for good, and returns how many. It ends the contexts of those that run; they may have
// acted already. Their groups are not told. The filter must have a Group, an ID, or a Type and an Action: otherwise the error is
// [group.ErrInvalidArgument].
//
// With a Group it waits for that group's leader, and returns [group.ErrNoGroup] if there is no such group. Without one it leaves out groups
// that have no leader now, and returns an error if one of them lacks a majority, or if a node has yet to load groups
// since its start. After an error some effects may be canceled, and it can be called again.
func (n *Node) CancelEffects(ctx context.Context, f view.EffectFilter) (int, error) {
	if f.Group == "" && f.ID == "" && (f.Type == "" || f.Action == "") {
		return 0, fmt.Errorf("fleet: cancel effects: name a group, an id, or a type and an action: %w", group.ErrInvalidArgument)
	}
	return n.changeEffects(ctx, "cancel", effects.Change{Filter: effects.Filter(f), Cancel: true})
}

func (n *Node) changeEffects(ctx context.Context, verb string, c effects.Change) (int, error) {
	ctx, cancel := n.router.WithTimeout(ctx)
	defer cancel()
	changed, err := n.control.Effects.ChangeEffects(ctx, c)
	if err == nil && c.Filter.Group == "" {
		err = n.checkAllAnswered(ctx, view.EffectFilter(c.Filter), changed)
	}
	if err != nil {
		return changed, fmt.Errorf("fleet: %s effects: %w", verb, err)
	}
	return changed, nil
}

// checkAllAnswered returns an error if a change of effects may have missed groups because their nodes are down.
func (n *Node) checkAllAnswered(ctx context.Context, f view.EffectFilter, changed int) error {
	if f.ID != "" && changed > 0 { // no other effect has this ID
		return nil
	}
	rest, err := n.Effects(ctx, f, 1)
	if err == nil && len(rest.Unanswered) > 0 {
		err = fmt.Errorf("no answer from %s: %w", strings.Join(rest.Unanswered, ", "), rpc.ErrNobodyToAsk)
	}
	if err != nil {
		return fmt.Errorf("%d effects were changed, but perhaps not all: %w", changed, err)
	}
	return nil
}

// SkipItem takes one item out of the pending batch of a consumer for good, also if the object has ended. The consumer then gets the other items at once.
// An attempt that is running may still deliver the item. The item stays in its stream.
//
// The errors are those of a command of the group, and [group.ErrInvalidArgument] if no pending batch has the item,
// or if its bare number is in several batches.
func (n *Node) SkipItem(ctx context.Context, which view.ConsumerItem) error {
	position, err := group.ParsePosition(which.Item)
	if err != nil || which.Group == "" || which.Consumer == "" || position.Number == 0 {
		return fmt.Errorf("fleet: skip an item: name a group, a consumer, and the position or number of the item: %w", group.ErrInvalidArgument)
	}
	skip := protocol.SkipItem{Consumer: which.Consumer, Item: position}
	result := n.poster.Post(ctx, coordinator.Address{Name: which.Group}, skip.Request())[0]
	switch batches := result.Value.Number; {
	case result.Err != nil:
		err = result.Err
	case batches == 0:
		err = fmt.Errorf("%w: no consumer of this name has the item in a pending batch; fleetctl effect ls shows the batches, and their errors name the items", group.ErrInvalidArgument)
	case batches > 1:
		err = fmt.Errorf("%w: %d pending batches have an item with this number: give its whole position", group.ErrInvalidArgument, batches)
	default:
		return nil
	}
	return fmt.Errorf("fleet: skip item %s for consumer %q of group %q: %w", position, which.Consumer, which.Group, err)
}
