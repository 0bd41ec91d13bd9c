package group

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// Send has the group named to run this command, soon after the command that runs now is committed. Call it inside a command of any type, with that
// command's Meta. The message is applied exactly once, and after those that this group has sent to the same receiver before. It creates its receiver if
// that type is [OnDemand], unless only other commands create its objects: then it fails with [ErrNotFound], see
// [Operation.Creates]. The result is dropped, and an error that the operation returns is only logged; see [Ask].
//
// A message waits while it cannot be delivered: if its receiver has yet to be added, has no leader, is of another type
// or lacks the operation, or if it is an object in which the command panics or finds no room. That holds up only the
// messages to the same receiver. fleetctl shows and cancels them.
//
// A state machine runs its commands again after a restart. So a build must not change what a command sends to a receiver without a
// [Definition.Behavior]: a message could be applied twice, or not at all. Objects have no such rule.
//
// The encoded argument has at most 256 KiB. A group can have 100 000 messages with 64 MiB that are not delivered, of which 10 000 with 16 MiB are for
// one receiver. The error for more is [ErrTooManyMessages].
func (o *Operation[S, A, R]) Send(meta Meta, to string, arg A) error {
	return o.core.send(&meta, to, &arg, "")
}

// Send is [Operation.Send] without an argument.
func (o *Operation0[S, R]) Send(meta Meta, to string) error {
	return o.core.send(&meta, to, &None{}, "")
}

// Ask is [Operation.Send] with a reply: the receiver's result or error comes back exactly once, as a message to the command reply. That must belong
// to the type of the command that runs now. The reply is dropped if the group that asked has ended or was removed, even
// if another group has its name. A result has at most 256 KiB. For a larger one, an object does not apply the command,
// and a state machine replies with [ErrResultLost].
//
// If the command reply returns an error, that is only logged and counted, and the reply is not delivered again.
func Ask[S, A, R, Own, Dropped any](meta Meta, o *Operation[S, A, R], to string, arg A, reply *Operation[Own, Reply[A, R], Dropped]) error {
	return o.core.ask(&meta, to, &arg, reply.core)
}

func (o *operation) ask(meta *Meta, to string, arg any, reply *operation) error {
	if reply.info.Query || meta.command().Outbox != nil && reply.definition.name != meta.typeName {
		return fmt.Errorf("send %s: %w: the reply %s must be a command of type %q", o.info.Name, ErrInvalidArgument, reply.info.Name, meta.typeName)
	}
	return o.send(meta, to, arg, reply.info.Name)
}

// A Reply says what a message has led to, see [Ask].
type Reply[A, R any] struct {
	From   string // the receiver of the message
	Arg    A      // of the message
	Result R
	Error  string // the text of the error, empty if the command has succeeded
	// ErrorID tells [Reply.Is] which errors the command's error has wrapped. It is opaque, and may be empty.
	ErrorID string `msgpack:",omitempty" json:",omitempty" raftfleet:"optional"`
}

// Is reports whether the command has returned target, however it has wrapped or joined it. Errors other than those of this package are
// compared by their texts, and are also found if [Reply.Error] ends with a colon and their text.
func (r Reply[A, R]) Is(target error) bool { return replyIs(r.Error, r.ErrorID, target) }

func replyIs(text, identity string, target error) bool {
	// Commands call this, so replicas of all releases must agree about a reply without an identity.
	id := errorid.ID(identity)
	if id != "" && errorid.IsLibrary(target) {
		return id.Has(target)
	}
	return endsWithCause(text, target.Error()) || id.Has(target)
}

func (o *operation) send(meta *Meta, to string, arg any, reply string) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("send %s: %w: %s", o.info.Name, ErrInvalidArgument, fmt.Sprintf(format, args...))
	}
	sender, inCommand := meta.command().Outbox.(outbox.Sender)
	switch err := ident.CheckName(to, ident.MaxNameBytes); {
	case !inCommand || !meta.inCommand():
		return refuse("it needs the Meta of a command that runs now")
	case !meta.has(feature.Requests):
		return refuse("not all nodes run a release that has messages")
	case o.info.Query:
		return refuse("it is a query")
	case err != nil:
		return refuse("the receiver's name: %v", err)
	case to == "catalog" && meta.has(feature.ReservedReceiver):
		return refuse("no group can have the name %q", to)
	}
	command, err := o.argument.Under(meta.Rules).Append(appendOperation(nil, o.info.Name), arg)
	if err != nil {
		return meta.cannotEncode(refuse("%v", err))
	}
	if size := len(command) - 1 - len(o.info.Name); size > outbox.MaxMessageBytes {
		return refuse("the argument has %d bytes, the limit is %d", size, outbox.MaxMessageBytes)
	}
	return sender.Send(&outbox.Message{To: to, Type: o.definition.name, Command: command, Reply: reply})
}

func (d *definition) Reply(operation, from string, command, result []byte, failure error, rules int) []byte {
	o, payload, err := d.find(command, false)
	if err != nil { // a wrapper has translated the command
		return encodeReply(emptyReplies(), operation, &Reply[None, None]{From: from, Error: err.Error()}, rules)
	}
	return o.reply(operation, from, payload, result, failure, rules)
}

func (o *operation) reply(operation, from string, payload, result []byte, failure error, rules int) []byte {
	c, version := o.replies(), feature.Version(rules)
	if c == nil {
		return appendOperation(nil, operation) // as in encodeReply
	}
	reply := reflect.New(c.Type())
	r := reply.Elem()
	r.Field(replyFrom).SetString(from)
	err := o.argument.Under(rules).Decode(payload, r.Field(replyArg).Addr().Interface())
	if failure == nil {
		failure = cmp.Or(err, o.result.Under(rules).Decode(result, r.Field(replyResult).Addr().Interface()))
		if failure != nil && feature.LostResults.In(version) {
			failure = fmt.Errorf("%v: %w", failure, ErrResultLost)
		}
	}
	if failure != nil {
		var text string
		if feature.ShortenedReplies.In(version) {
			text = quote.Shorten(failure.Error(), 64<<10)
		} else {
			text = fmt.Sprintf("%.65536s", failure.Error())
		}
		r.Field(replyError).SetString(cmp.Or(text, "failed"))
		if feature.ErrorIdentity.In(version) {
			r.Field(replyErrorID).SetString(string(errorid.Of(failure)))
		}
	}
	return encodeReply(c, operation, reply.Interface(), rules)
}

// The positions of the fields of a Reply. Their order is also that of its stored bytes.
const (
	replyFrom = iota
	replyArg
	replyResult
	replyError
	replyErrorID
)

// replyCodec returns the codec of a struct with the fields of a Reply, or nil if there can be none. Few operations are
// ever asked, so the struct is made at run time, and the compiler needs no Reply for each of them.
func replyCodec(argument, result reflect.Type) *codec.Codec {
	fields := slices.Collect(reflect.TypeFor[Reply[None, None]]().Fields())
	fields[replyArg].Type, fields[replyResult].Type = argument, result
	c, _ := codec.New(reflect.StructOf(fields), false)
	return c
}

var emptyReplies = sync.OnceValue(func() *codec.Codec {
	return replyCodec(reflect.TypeFor[None](), reflect.TypeFor[None]())
})

// encodeReply returns the command for a reply. Its values were just decoded, so they can usually be encoded.
func encodeReply(c *codec.Codec, operation string, reply any, rules int) []byte {
	b, err := c.Under(rules).Append(appendOperation(nil, operation), reply)
	if err != nil {
		return appendOperation(nil, operation) // the sender cannot read it, so it waits and is shown
	}
	return b
}
