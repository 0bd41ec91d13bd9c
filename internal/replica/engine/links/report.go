package links

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A report is the part of a heartbeat that is about links. Times are in µs, and wrap around.
//
//	sent(4) echo(4) held and busy(4) count(1) count × { node(8) trouble(1) } count(1) count × { node(8) }
//
// Releases up to 5 neither send nor read one.
type report struct {
	sent uint32 // on the sender's clock; never 0
	echo uint32 // the newest sent that it has got from the receiver, or 0
	held uint32 // since when it has had that; 31 bits
	busy bool   // the sender's process has waited for a CPU since its last report
	// troubles are the sender's links that do not work well.
	troubles []trouble
	// reaches has those of the receiver's troubled peers to which the sender's links do work well.
	reaches []ident.NodeID
}

const busyBit = 1 << 31

type trouble struct {
	node ident.NodeID
	is   flags
}

type flags uint8

const (
	silent flags = 1 << iota
	lossy
	avoided
)

// maxListed limits each list of a report. With more troubled links than that, calls over the others are relayed only after they have failed.
const maxListed = 128

func (r *report) append(b []byte) []byte {
	held := r.held &^ busyBit
	if r.busy {
		held |= busyBit
	}
	for _, n := range [...]uint32{r.sent, r.echo, held} {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	troubles, reaches := r.troubles[:min(len(r.troubles), maxListed)], r.reaches[:min(len(r.reaches), maxListed)]
	b = append(b, byte(len(troubles)))
	for _, t := range troubles {
		b = append(binary.LittleEndian.AppendUint64(b, uint64(t.node)), byte(t.is))
	}
	b = append(b, byte(len(reaches)))
	for _, node := range reaches {
		b = binary.LittleEndian.AppendUint64(b, uint64(node))
	}
	return b
}

// readReport ignores what follows a report, so a later release can add to it.
func readReport(b []byte) (r report, ok bool) {
	if len(b) < 14 || len(b) < 14+9*int(b[12]) {
		return r, false
	}
	r.sent, r.echo, r.held = binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), binary.LittleEndian.Uint32(b[8:])
	r.held, r.busy = r.held&^busyBit, r.held&busyBit != 0
	count, b := int(b[12]), b[13:]
	for ; count > 0; count, b = count-1, b[9:] {
		r.troubles = append(r.troubles, trouble{ident.NodeID(binary.LittleEndian.Uint64(b)), flags(b[8])})
	}
	if count, b = int(b[0]), b[1:]; len(b) < 8*count {
		return report{}, false
	}
	for ; count > 0; count, b = count-1, b[8:] {
		r.reaches = append(r.reaches, ident.NodeID(binary.LittleEndian.Uint64(b)))
	}
	return r, r.sent != 0
}

// AfterReport returns the bytes that follow a report.
func AfterReport(b []byte) []byte {
	if len(b) < 14 || len(b) < 14+9*int(b[12]) {
		return nil
	}
	b = b[13+9*int(b[12]):]
	return b[min(len(b), 1+8*int(b[0])):]
}

// about returns what the sender says of its link to a node.
func (r *report) about(node ident.NodeID) flags {
	for _, t := range r.troubles {
		if t.node == node {
			return t.is
		}
	}
	return 0
}

// count returns how many of the sender's links have a flag.
func (r *report) count(is flags) (n int) {
	for _, t := range r.troubles {
		if t.is&is != 0 {
			n++
		}
	}
	return n
}
