package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// magic begins the first message of each side. It is checked before anything else is read.
const magic = "rfleet\r\n"

const (
	helloBytes   = 144
	welcomeBytes = 176
	proofBytes   = 48
	maxReason    = 512

	// MaxNameBytes bounds Config.Name.
	MaxNameBytes = 64

	// flagOneOff marks a connection for one call to an address. Its dialer does not
	// know which node will answer, and may have no fleet yet.
	flagOneOff = 1
)

// card is what each side says about itself.
//
//	0      8     16     24             32            40        48     112
//	+------+-----+------+--------------+-------------+---------+------+
//	| fleet| node| boot | start number | start value | recalls | name |
//	+------+-----+------+--------------+-------------+---------+------+
type card struct {
	fleet   ident.FleetID
	node    ident.NodeID
	boot    uint64
	start   ident.Start
	recalls uint64 // number of the other node's start that this node remembers, 0 if none; see state.shown
	name    string
}

const cardBytes = 112

func (c *card) append(dst []byte) []byte {
	for _, v := range [...]uint64{uint64(c.fleet), uint64(c.node), c.boot, c.start.Number, c.start.Value, c.recalls} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	var name [MaxNameBytes]byte
	copy(name[:], c.name)
	return append(dst, name[:]...)
}

// readCard decodes a card. The name is padded with zeros.
func readCard(b []byte) (card, error) {
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[i:]) }
	c := card{
		fleet: ident.FleetID(at(0)), node: ident.NodeID(at(8)), boot: at(16),
		start: ident.Start{Number: at(24), Value: at(32)}, recalls: at(40),
		name: string(bytes.TrimRight(b[48:cardBytes], "\x00")),
	}
	if strings.IndexByte(c.name, 0) >= 0 || !utf8.ValidString(c.name) {
		return card{}, fmt.Errorf("%w: the node's name is no text", errNoHandshake)
	}
	return c, nil
}

// state is the evidence for a card. Each side writes it after it has read the other's card, so it
// is never older than what the other side knew.
//
//	0      8      16      24      32        40
//	+------+------+-------+-------+---------+
//	| shown| ended| synced| count | catalog |
//	+------+------+-------+-------+---------+
type state struct {
	shown   uint64 // value of the start that the other side recalls, 0 if there was none
	ended   uint64 // how far the log was synced when the start after that one began, 0 if there was none
	synced  uint64 // how far the node's log is synced
	count   uint64 // number of this handshake in its process, ascending
	catalog uint64 // GroupID of the catalog that the node follows
}

func (s *state) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, s.shown)
	dst = binary.LittleEndian.AppendUint64(dst, s.ended)
	dst = binary.LittleEndian.AppendUint64(dst, s.synced)
	dst = binary.LittleEndian.AppendUint64(dst, s.count)
	return binary.LittleEndian.AppendUint64(dst, s.catalog)
}

func readState(b []byte) state {
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[i:]) }
	return state{at(0), at(8), at(16), at(24), at(32)}
}

// hello is the dialer's first message.
//
//	0      8    10   12     13     14        16     24     136    140   144
//	+------+----+----+------+------+---------+------+------+------+-----+
//	| magic| min| max| class| flags| zero u16|wanted| card | zero | CRC |
//	+------+----+----+------+------+---------+------+------+------+-----+
type hello struct {
	min, max uint16
	class    Class
	oneOff   bool
	wanted   ident.NodeID // zero if any node may answer
	card
}

func (h *hello) append(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, magic...)
	dst = binary.LittleEndian.AppendUint16(dst, h.min)
	dst = binary.LittleEndian.AppendUint16(dst, h.max)
	var flags byte
	if h.oneOff {
		flags |= flagOneOff
	}
	dst = append(dst, byte(h.class), flags, 0, 0)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.wanted))
	dst = h.card.append(dst)
	dst = append(dst, 0, 0, 0, 0)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[at:], castagnoli))
}

var errNoHandshake = errors.New("first bytes are no handshake of this protocol")

// readHello reads the magic first, so that other clients are disconnected early.
func readHello(r io.Reader) (hello, error) {
	var b [helloBytes]byte
	if err := readMagic(r, b[:]); err != nil {
		return hello{}, err
	}
	if binary.LittleEndian.Uint32(b[140:]) != crc32.Checksum(b[:140], castagnoli) {
		return hello{}, fmt.Errorf("%w: checksum does not match", errNoHandshake)
	}
	c, err := readCard(b[24:])
	if err != nil {
		return hello{}, err
	}
	if c.node == 0 || c.boot == 0 {
		return hello{}, fmt.Errorf("%w: it names no node", errNoHandshake)
	}
	return hello{
		min:    binary.LittleEndian.Uint16(b[8:]),
		max:    binary.LittleEndian.Uint16(b[10:]),
		class:  Class(b[12]),
		oneOff: b[13]&flagOneOff != 0,
		wanted: ident.NodeID(binary.LittleEndian.Uint64(b[16:])),
		card:   c,
	}, nil
}

// readMagic fills b, whose first bytes must be the magic.
func readMagic(r io.Reader, b []byte) error {
	if _, err := io.ReadFull(r, b[:len(magic)]); err != nil {
		return err
	}
	if string(b[:len(magic)]) != magic {
		return errNoHandshake
	}
	_, err := io.ReadFull(r, b[len(magic):])
	return err
}

// refusal is the reason why a handshake is refused, or zero if it is accepted.
type refusal uint8

const (
	refusedFleet    refusal = 1
	refusedNode     refusal = 2
	refusedProtocol refusal = 3
	refusedClosing  refusal = 4
	refusedBusy     refusal = 5
	refusedClass    refusal = 6
	refusedIdentity refusal = 7

	refusedCertificate refusal = 8
)

// sentinel returns the error that a refusal matches.
func (r refusal) sentinel() error {
	switch r {
	case refusedFleet:
		return ErrWrongFleet
	case refusedNode:
		return ErrWrongNode
	case refusedProtocol:
		return ErrProtocol
	case refusedClosing:
		return ErrClosed
	case refusedBusy:
		return ErrOverloaded
	case refusedIdentity:
		return ErrIdentity
	case refusedCertificate:
		return ErrCertificate
	}
	return nil
}

// welcome is the answer to a hello. It may be a refusal.
//
//	0      8        9     10        12   14   16             18         20    24     64     176
//	+------+--------+-----+---------+----+----+--------------+----------+-----+------+------+--------+
//	| magic| refusal| zero| protocol| min| max| reason length| zero u16 | CRC | state| card | reason |
//	+------+--------+-----+---------+----+----+--------------+----------+-----+------+------+--------+
//
// The CRC covers everything except itself.
type welcome struct {
	refusal  refusal
	protocol uint16 // chosen
	min, max uint16
	state
	card
	reason string
}

func (w *welcome) append(dst []byte) []byte {
	at := len(dst)
	reason := w.reason[:min(len(w.reason), maxReason)]
	dst = append(dst, magic...)
	dst = append(dst, byte(w.refusal), 0)
	dst = binary.LittleEndian.AppendUint16(dst, w.protocol)
	dst = binary.LittleEndian.AppendUint16(dst, w.min)
	dst = binary.LittleEndian.AppendUint16(dst, w.max)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(reason)))
	dst = append(dst, 0, 0, 0, 0, 0, 0)
	dst = w.state.append(dst)
	dst = w.card.append(dst)
	dst = append(dst, reason...)
	binary.LittleEndian.PutUint32(dst[at+20:], sumBeside(dst[at:], 20))
	return dst
}

// sumBeside returns the CRC of b without the four bytes at offset at, where the CRC is stored.
func sumBeside(b []byte, at int) uint32 {
	return crc32.Update(crc32.Checksum(b[:at], castagnoli), castagnoli, b[at+4:])
}

func readWelcome(r io.Reader) (welcome, error) {
	b := make([]byte, welcomeBytes, welcomeBytes+maxReason)
	if err := readMagic(r, b); err != nil {
		return welcome{}, err
	}
	b, err := readReason(r, b, 16, 20)
	if err != nil {
		return welcome{}, err
	}
	c, err := readCard(b[64:])
	if err != nil {
		return welcome{}, err
	}
	return welcome{
		refusal:  refusal(b[8]),
		protocol: binary.LittleEndian.Uint16(b[10:]),
		min:      binary.LittleEndian.Uint16(b[12:]),
		max:      binary.LittleEndian.Uint16(b[14:]),
		state:    readState(b[24:]),
		card:     c,
		reason:   string(b[welcomeBytes:]),
	}, nil
}

// readReason reads the text after the header b, which contains its length and a checksum.
func readReason(r io.Reader, b []byte, length, sum int) ([]byte, error) {
	n := int(binary.LittleEndian.Uint16(b[length:]))
	if n > maxReason {
		return nil, fmt.Errorf("%w: reason of %d bytes", errNoHandshake, n)
	}
	head := len(b)
	b = append(b, make([]byte, n)...)
	if _, err := io.ReadFull(r, b[head:]); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(b[sum:]) != sumBeside(b, sum) {
		return nil, fmt.Errorf("%w: checksum does not match", errNoHandshake)
	}
	return b, nil
}

// proof ends the handshake. The dialer sends its proof first, then the other side. The state in
// the second one is empty, because the welcome contained it. A proof without a refusal has no reason, and
// may have a digest in its place, see retiredDigest.
//
//	0        1       2               4    8      48
//	+--------+-------+---------------+-----+------+--------+
//	| refusal| zero  | reason length | CRC | state| reason |
//	+--------+-------+---------------+-----+------+--------+
type proof struct {
	refusal refusal
	state
	reason string
}

func (p *proof) append(dst []byte) []byte {
	at := len(dst)
	reason := p.reason[:min(len(p.reason), maxReason)]
	dst = append(dst, byte(p.refusal), 0)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(reason)))
	dst = binary.LittleEndian.AppendUint32(dst, 0)
	dst = p.state.append(dst)
	dst = append(dst, reason...)
	binary.LittleEndian.PutUint32(dst[at+4:], sumBeside(dst[at:], 4))
	return dst
}

func readProof(r io.Reader) (proof, error) {
	b := make([]byte, proofBytes, proofBytes+maxReason)
	if _, err := io.ReadFull(r, b); err != nil {
		return proof{}, err
	}
	b, err := readReason(r, b, 2, 4)
	if err != nil {
		return proof{}, err
	}
	return proof{
		refusal: refusal(b[0]),
		state:   readState(b[8:]),
		reason:  string(b[proofBytes:]),
	}, nil
}

// checkHello accepts or refuses a hello. It returns self, which describes this node, with the
// protocol version or the refusal.
func checkHello(h hello, self welcome) welcome {
	w := self
	refuse := func(r refusal, format string, args ...any) welcome {
		w.refusal, w.reason = r, fmt.Sprintf(format, args...)
		return w
	}
	if h.max < self.min || h.min > self.max {
		return refuse(refusedProtocol, "node %s speaks protocol %d to %d, node %s speaks %d to %d: upgrade one version at a time",
			h.node, h.min, h.max, self.node, self.min, self.max)
	}
	w.protocol = min(h.max, self.max)
	switch {
	case h.class < Consensus || h.class > Snapshots || h.oneOff && h.class != Calls:
		return refuse(refusedClass, "node %s asks for unknown %v", h.node, h.class)
	case h.wanted != self.node && !(h.oneOff && h.wanted == 0):
		return refuse(refusedNode, "node %s looks for node %s, but this is node %s: an address was taken over", h.node, h.wanted, self.node)
	case h.oneOff && (h.fleet == 0 || self.fleet == 0):
		return w
	case h.fleet == 0:
		return refuse(refusedFleet, "node %s is in no fleet yet", h.node)
	case self.fleet == 0:
		return refuse(refusedFleet, "node %s is in no fleet yet", self.node)
	case h.fleet != self.fleet:
		return refuse(refusedFleet, "node %s is of fleet %s, node %s of fleet %s: check join addresses and data folders",
			h.node, h.fleet, self.node, self.fleet)
	}
	return w
}

// check is the dialer's check of a welcome. It does not rely on the checks of the other side.
func (w welcome) check(h hello, addr string) error {
	refused := func(kind error, format string, args ...any) error {
		return &RefusedError{Node: w.node, Addr: addr, Text: fmt.Sprintf(format, args...), kind: kind}
	}
	switch {
	case w.refusal != 0:
		return refused(w.refusal.sentinel(), "%s", w.reason)
	case w.node == 0 || w.boot == 0:
		return fmt.Errorf("%w: it names no node", errNoHandshake)
	case w.protocol < h.min || w.protocol > h.max:
		return refused(ErrProtocol, "node %s chose protocol %d, this node speaks %d to %d", w.node, w.protocol, h.min, h.max)
	case h.wanted != 0 && w.node != h.wanted:
		return refused(ErrWrongNode, "node %s answers, node %s was looked for", w.node, h.wanted)
	case w.fleet != h.fleet && !(h.oneOff && (h.fleet == 0 || w.fleet == 0)):
		return refused(ErrWrongFleet, "node %s is of fleet %s, this node of fleet %s", w.node, w.fleet, h.fleet)
	}
	return nil
}
