package protocol

import (
	"encoding/binary"
	"strings"
)

// Deliver applies a message in its receiver.
type Deliver struct {
	Stream     ID
	Stamp      uint64 // the stream's stamp
	Number     uint64
	Previous   uint64 // the number of the message before it, or 0 if all earlier ones are delivered
	Sender     string
	SenderType string // needed only for a reply
	ReplyTo    string // the sender's operation that gets the result, if any
	IsReply    bool   // a reply never begins a group anew
	Asker      uint64 // as in outbox.Message. It follows the sender's name and a zero byte
	Command    []byte
}

// Request packs d for sending.
func (d Deliver) Request() Request {
	name := d.Sender
	if d.Asker != 0 {
		name = string(binary.AppendUvarint([]byte(name+"\x00"), d.Asker))
	}
	return Request{
		Kind: RequestDeliver, id: d.Stream, stamp: d.Stamp, number: d.Number, previous: d.Previous, name: name,
		typ: d.SenderType, reply: d.ReplyTo, brief: d.IsReply, Body: d.Command,
	}
}

// Deliver unpacks a RequestDeliver.
func (r *Request) Deliver() Deliver {
	sender, tag, _ := strings.Cut(r.name, "\x00")
	asker, _ := binary.Uvarint([]byte(tag))
	return Deliver{
		Stream: r.id, Stamp: r.stamp, Number: r.number, Previous: r.previous, Sender: sender, SenderType: r.typ,
		ReplyTo: r.reply, IsReply: r.brief, Asker: asker, Command: r.Body,
	}
}

// CancelMessages removes undelivered messages from their sender.
type CancelMessages struct {
	Receiver string
	Number   uint64 // 0 for all messages
}

// Request packs c for sending.
func (c CancelMessages) Request() Request {
	return Request{Kind: RequestCancel, name: c.Receiver, number: c.Number}
}

// CancelMessages unpacks a RequestCancel.
func (r *Request) CancelMessages() CancelMessages {
	return CancelMessages{Receiver: r.name, Number: r.number}
}

// Acknowledge is the chore that removes delivered messages from their sender.
type Acknowledge struct {
	Stream    ID
	Receiver  string
	Delivered uint64 // the number of the last message that was delivered
}

// Request packs a for sending.
func (a Acknowledge) Request() Request {
	return Request{Kind: ChoreAcknowledge, id: a.Stream, name: a.Receiver, number: a.Delivered}
}

// Acknowledge unpacks a ChoreAcknowledge.
func (r *Request) Acknowledge() Acknowledge {
	return Acknowledge{Stream: r.id, Receiver: r.name, Delivered: r.number}
}

// Restamp is the chore that moves a stream's stamp past the horizon of its receiver.
type Restamp struct {
	Stream   ID
	Receiver string
	Horizon  uint64
}

// Request packs r for sending.
func (r Restamp) Request() Request {
	return Request{Kind: ChoreRestamp, id: r.Stream, name: r.Receiver, stamp: r.Horizon}
}

// Restamp unpacks a ChoreRestamp.
func (r *Request) Restamp() Restamp {
	return Restamp{Stream: r.id, Receiver: r.name, Horizon: r.stamp}
}

// CloseStream is the chore that ends a stream in its receiver.
type CloseStream struct {
	Stream ID
	Stamp  uint64
}

// Request packs c for sending.
func (c CloseStream) Request() Request {
	return Request{Kind: ChoreClose, id: c.Stream, stamp: c.Stamp}
}

// CloseStream unpacks a ChoreClose.
func (r *Request) CloseStream() CloseStream { return CloseStream{Stream: r.id, Stamp: r.stamp} }

// StreamClosed is the chore that tells a sender that the receiver has closed a stream.
type StreamClosed struct {
	Stream ID
}

// Request packs s for sending.
func (s StreamClosed) Request() Request { return Request{Kind: ChoreClosed, id: s.Stream} }

// StreamClosed unpacks a ChoreClosed.
func (r *Request) StreamClosed() StreamClosed { return StreamClosed{Stream: r.id} }
