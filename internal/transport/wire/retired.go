package wire

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"time"
)

// retiredProtocol is the first version in which a handshake ends with an exchange of retired groups.
const retiredProtocol = 4

// maxRetiredBytes limits what a peer can make this node allocate for its list.
const maxRetiredBytes = 1 << 20

// errRetiredMeanwhile fails the calls that have waited for a connection, because a group that is retired by now may
// have made them. The other callers try again.
var errRetiredMeanwhile = errors.New("this node has just heard of retired groups; try again")

// Retired is a node's list of the groups that must never serve again, see package retired. Two nodes merge their lists
// before they use a connection, so a node that was away can never have met the fleet without knowing them.
type Retired interface {
	// Digest identifies the contents of the list, and is 0 if it is empty.
	Digest() uint64
	Bytes() []byte
	Merge(list []byte) error
}

// retiredDigest returns what a proof that accepts the other side has in place of a reason. A one-off connection may
// lead to another fleet, so it has no exchange.
func (t *Transport) retiredDigest(h hello, protocol uint16) string {
	if h.oneOff || protocol < retiredProtocol || t.cfg.Retired.Digest() == 0 {
		return ""
	}
	return string(binary.LittleEndian.AppendUint64(nil, t.cfg.Retired.Digest()))
}

// exchangeRetired follows two proofs with different digests. The acceptor sends its list first. A long list may take
// more time than the rest of the handshake.
func (t *Transport) exchangeRetired(ctx context.Context, conn net.Conn, accepted bool) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(t.cfg.stall)); err != nil {
		return err
	}
	steps := [2]func(net.Conn) error{t.readRetired, t.writeRetired}
	if accepted {
		steps[0], steps[1] = steps[1], steps[0]
	}
	for _, step := range steps {
		if err := step(conn); err != nil {
			return fmt.Errorf("exchange the lists of retired groups: %w", err)
		}
	}
	return conn.SetDeadline(time.Time{})
}

// writeRetired sends the length of the list, its CRC and its bytes.
func (t *Transport) writeRetired(conn net.Conn) error {
	list := t.cfg.Retired.Bytes()
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(list)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(list, castagnoli))
	_, err := conn.Write(append(b, list...))
	return err
}

func (t *Transport) readRetired(conn net.Conn) error {
	var head [8]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > maxRetiredBytes {
		return fmt.Errorf("%w: a list of %d bytes", ErrBadFrame, size)
	}
	list := make([]byte, size)
	if _, err := io.ReadFull(conn, list); err != nil {
		return err
	}
	if crc32.Checksum(list, castagnoli) != binary.LittleEndian.Uint32(head[4:]) {
		return fmt.Errorf("%w: the checksum does not match", ErrBadFrame)
	}
	return t.cfg.Retired.Merge(list)
}

type noneRetired struct{}

func (noneRetired) Digest() uint64     { return 0 }
func (noneRetired) Bytes() []byte      { return nil }
func (noneRetired) Merge([]byte) error { return nil }
