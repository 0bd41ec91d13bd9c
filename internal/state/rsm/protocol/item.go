// Package protocol has what callers and other groups send to a group, and what the group answers: items, requests, results and errors.
// It has no state. These types and their encodings are stored in logs and travel between releases, so they only grow.
package protocol

import (
	"errors"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// ItemKind says what an item does. It is stored, so only append to the list.
type ItemKind uint8

const (
	ItemCommand    ItemKind = iota // body: the machine's command
	ItemRegister                   // opens a session, see session.Sessions.RegisterAt
	ItemConfigure                  // body: an encoded Config, in force from here on
	ItemSeal                       // body: number(8) of a removal; the group refuses commands from here on
	ItemUnseal                     // body: number(8); ends the seal, unless a later removal has sealed the group
	ItemRules                      // body: version(1) of the group's rules, in force from here on
	ItemTime                       // no body: only moves the group's time, so that timers fire
	ItemEffectDone                 // body: number(8) of an effect that has succeeded
	ItemEndUnused                  // body: index(8); ends the group if nothing was applied since that index
	ItemChecksum                   // body: index(8) at which all checksums were equal last; asks for another one
	ItemHold                       // body: see schedule.HoldItem
	ItemResult                     // body: see package logentry
	ItemBuild                      // body: see BuildItem
	ItemRequest                    // body: see Terms.Item
	ItemHoldTimers                 // body: see schedule.Unreadable.HoldTimersItem
	ItemReceipts                   // body: see logentry.AppendReceipts
	ItemKinds
)

// An Item is a command, or something else that the group does in the order of its log.
type Item struct {
	Kind     ItemKind
	Owner    uint32 // of an implicit session, 0 if it is not known; see package session
	Session  uint64 // 0 if a command that is proposed twice is applied twice
	Sequence uint64
	Slots    int
	Body     []byte
}

// Operations returns the operations that an item runs in the group with a name.
func Operations(it *Item, name string) (operations []string) {
	if it.Kind == ItemCommand {
		return []string{typedef.Operation(it.Body)}
	}
	if it.Kind != ItemRequest {
		return nil
	}
	_, r, err := ReadItem(it.Body)
	if err == nil && r.RunsCommand() {
		return []string{typedef.Operation(r.Body)}
	}
	if steps, failed := typedef.StepsFormat.Decode(r.Body); errors.Join(err, failed) == nil && r.Locks() {
		own, _ := steps.Of(name)
		for _, step := range own {
			if step.Role.HasOperation() {
				operations = append(operations, typedef.Operation(step.Body))
			}
		}
	}
	return operations
}
