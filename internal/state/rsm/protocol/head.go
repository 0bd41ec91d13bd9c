package protocol

import (
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

// A Head is the part of a request that tells when it can be served. It is small enough for a queue to keep one with
// each item. An item without a request has the zero Head, which is that of a command.
type Head struct {
	Kind  RequestKind
	flags uint8
	id    ID
}

const (
	headBrief           = 1 << iota // the slot of that name is set
	headReplacesNothing             // the whole request was read, and it names no hold
)

// Head returns the head of a decoded request.
func (r *Request) Head() Head {
	h := Head{Kind: r.Kind, id: r.id}
	if r.brief {
		h.flags |= headBrief
	}
	if len(r.reply) != len(ID{}) {
		h.flags |= headReplacesNothing
	}
	return h
}

// Peek returns the head of the request in an item, without decoding the rest.
func Peek(it *Item) (h Head) {
	if it.Kind == ItemRequest {
		h, _, _ = PeekWithTerms(it)
	}
	return h
}

// PeekWithTerms is Peek for an ItemRequest, and also returns two of its Terms.
func PeekWithTerms(it *Item) (h Head, cut uint64, onDemand bool) {
	in := binfmt.Reader{Rest: it.Body}
	cut = in.Uvarint()
	for range termsFields - 2 {
		in.Uvarint()
	}
	onDemand = in.Uvarint() != 0
	if len(in.Rest) >= requestHead {
		h.Kind, h.id = RequestKind(in.Rest[0]), ID(in.Rest[2:])
		if in.Rest[1] != 0 {
			h.flags = headBrief
		}
	}
	return h, cut, onDemand
}

// KindOf returns the kind of the request in an item. That of an ItemCommand is RequestCommand.
func KindOf(it *Item) RequestKind { return Peek(it).Kind }

func (h Head) brief() bool { return h.flags&headBrief != 0 }

// IsReply reports whether the request delivers a reply.
func (h Head) IsReply() bool { return h.Kind == RequestDeliver && h.brief() }

// IsProbe reports whether the request is a probe of a global index.
func (h Head) IsProbe() bool { return h.Kind == RequestIndex && h.brief() }

// NoWait reports whether the request is a prepare that does not wait for the lock.
func (h Head) NoWait() bool { return h.Kind == RequestPrepare && h.brief() }

// HoldExpired reports whether the request ends a hold whose time is over.
func (h Head) HoldExpired() bool { return h.Resolves().IsHold() && h.brief() }

// Transaction returns the transaction or hold that the head names, or zero. The head of a RequestVoted names none.
func (h Head) Transaction() ID {
	switch h.Kind {
	case RequestCollect, RequestPrepare, RequestDecide, RequestResolve, RequestInquire, RequestFallBack, RequestRelease,
		ChoreForget:
		return h.id
	}
	return ID{}
}

// Resolves returns the transaction that the request ends in a participant, or zero.
func (h Head) Resolves() ID {
	if h.Kind != RequestResolve {
		return ID{}
	}
	return h.id
}

// TakesOver is Request.TakesOver for the item that has this head. It decodes the item only if the head cannot tell.
func (h Head) TakesOver(it *Item, holder ID) bool {
	if h.flags&headReplacesNothing != 0 || !holder.IsHold() {
		return false
	}
	_, r, _ := ReadItem(it.Body)
	return r.TakesOver(holder)
}
