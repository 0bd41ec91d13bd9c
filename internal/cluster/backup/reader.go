package backup

import (
	"bufio"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Reader reads a backup. Next goes to the next group, and Read reads its state. All bytes that Read returns before io.EOF may
// belong to a state that turns out to be damaged.
type Reader struct {
	// Head is the beginning of the backup.
	Head Head

	from    *bufio.Reader
	format  int
	onBlock func([]byte) error // if set, gets each intact block
	seed    uint32             // checksum of the first line
	sum     hash.Hash          // of all blocks so far
	read    int64
	number  uint32 // of the next block
	block   []byte
	inflate io.ReadCloser
	records []byte // of the present block, that are not read yet

	group    *Group // whose state is being read
	patch    bool   // that state has only some chunks or rows
	rowPatch bool
	last     string // name of the last group that began
	size     int64
	crc      uint32
	state    []byte // of the present record, that is not read yet
	entries  []Entry
	sums     map[ident.GroupID]chunkSums // for the entries that follow
	room     int                         // for more entries, in bytes
	listed   bool                        // entries are complete
	intact   bool                        // nothing was damaged so far
	finished bool
}

// NewReader reads the beginning of a backup. If from is a *bufio.Reader, nothing after the end of the backup is read from it.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{from: bufio.NewReaderSize(from, 64<<10), sum: sha256.New(), inflate: flate.NewReader(nil), room: maxList, intact: true}
	line := make([]byte, lineBytes)
	if _, err := io.ReadFull(r.from, line); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: it is empty", ErrNotBackup)
	} else if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	var id string
	if r.format, id = parseFirstLine(line); r.format == 0 {
		return nil, fmt.Errorf("%w: it begins with %q", ErrNotBackup, line)
	}
	r.seed = crc32.Checksum(line, castagnoli)
	r.hash(line)
	kind, b, err := r.next()
	if err != nil {
		return nil, fmt.Errorf("its beginning cannot be read: %w", err)
	}
	if kind != kindHead {
		return nil, fmt.Errorf("%w: its first record is of kind %d", ErrNotBackup, kind)
	}
	if r.Head, err = decode[Head](b); err != nil || r.Head.ID != id {
		return nil, fmt.Errorf("%w: its first record does not belong to backup %s: %v", ErrNotBackup, id, err)
	}
	r.Head.Sparse = r.format == formatSparse || r.format == formatEncryptedSparse
	r.Head.Fuzzy = r.format == formatFuzzy || r.format == formatEncryptedFuzzy
	return r, nil
}

func (r *Reader) hash(b []byte) {
	r.sum.Write(b)
	r.read += int64(len(b))
}

func (r *Reader) damaged(format string, args ...any) error {
	r.intact, r.group, r.state = false, nil, nil
	return &DamageError{Group: r.last, Reason: fmt.Sprintf(format, args...)}
}

// Next goes to the next group, also if the state of the last one was not read. It returns io.EOF at the end of an intact backup.
// After a *DamageError it can be called again, and returns io.ErrUnexpectedEOF at the end.
func (r *Reader) Next() (*Group, error) {
	r.group, r.state = nil, nil
	for !r.finished {
		kind, b, err := r.next()
		if err != nil {
			return nil, err
		}
		switch kind {
		case kindState, kindDone, kindVoid: // of a group that nobody reads
		case kindSealed: // see Decrypt
		case kindGroup:
			g, err := decode[groupRecord](b)
			if err != nil {
				return nil, r.damaged("%v", err)
			}
			if len(g.Sums) == 0 {
				r.group, r.last, r.size, r.crc = &g.Group, g.Name, 0, 0
				r.patch, r.rowPatch = g.Patch || g.RowPatch, g.RowPatch
				return r.group, nil
			}
			if err := r.addSums(g.ID, g.Sums); err != nil {
				return nil, err
			}
		case kindEntry:
			e, err := decode[Entry](b)
			if err != nil {
				return nil, r.damaged("%v", err)
			}
			if r.room -= e.memory(len(b)); r.room < 0 {
				r.entries, r.finished = nil, true
				return nil, r.damaged("its list has more groups than a fleet can have")
			}
			e.sums = r.sums[e.ID]
			e.packIfFull()
			r.entries = append(r.entries, e)
		case kindEnd:
			r.finished = true
			return nil, r.checkEnd(b)
		case kindFault:
			r.finished, r.intact = true, false
			return nil, faultOf(string(b))
		default:
			return nil, r.damaged("there is a record of kind %d", kind)
		}
	}
	if !r.intact {
		return nil, io.ErrUnexpectedEOF
	}
	return nil, io.EOF
}

func (r *Reader) addSums(g ident.GroupID, sums chunkSums) error {
	if len(sums)%sumBytes != 0 {
		return r.damaged("the sums of chunks have %d bytes", len(sums))
	}
	if r.room -= 100 + 2*len(sums); r.room < 0 {
		r.sums, r.finished = nil, true
		return r.damaged("its states have more chunks than a backup can have")
	}
	if r.sums == nil {
		r.sums = make(map[ident.GroupID]chunkSums)
	}
	r.sums[g] = append(r.sums[g], sums...)
	return nil
}

// checkEnd compares the last record with everything before it.
func (r *Reader) checkEnd(b []byte) error {
	e, err := decode[end](b)
	if err != nil {
		return r.damaged("%v", err)
	}
	r.listed, r.Head.Verdict = e.Entries == len(r.entries), e.Verdict
	if !r.intact {
		return io.ErrUnexpectedEOF
	}
	// The block with this record is hashed when the next one is read.
	if sum := hex.EncodeToString(r.sum.Sum(nil)); e.SHA256 != sum || e.Bytes != r.read || e.Entries != len(r.entries) {
		return r.damaged("it has %d groups in %d bytes, and should have %d in %d", len(r.entries), r.read, e.Entries, e.Bytes)
	}
	return io.EOF
}

// Read reads the state of the present group. At its end it returns io.EOF, but only if the state is intact.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.state) == 0 {
		if r.group == nil {
			return 0, io.EOF
		}
		kind, b, err := r.next()
		if err != nil {
			return 0, err
		}
		switch kind {
		case kindState:
			r.size += int64(len(b))
			r.crc = crc32.Update(r.crc, castagnoli, b)
			r.state = b
		case kindDone:
			if len(b) != 12 || binary.LittleEndian.Uint64(b) != uint64(r.size) || binary.LittleEndian.Uint32(b[8:]) != r.crc {
				return 0, r.damaged("its state differs from what was written")
			}
			r.group = nil
		case kindVoid:
			r.group = nil
			return 0, ErrVoid
		default:
			return 0, r.damaged("its state has no end")
		}
	}
	n := copy(p, r.state)
	r.state = r.state[n:]
	return n, nil
}

// ErrVoid is returned by Read if the state could not be read to its end when the backup was written. The group may follow again.
var ErrVoid = errors.New("the state was not written to its end")

// Entries returns the list of all groups, and whether it is complete. It is after Next has returned io.EOF, and perhaps after
// io.ErrUnexpectedEOF.
func (r *Reader) Entries() (all []Entry, complete bool) { return r.entries, r.listed }

// next returns the next record, which is valid until the next call.
func (r *Reader) next() (kind byte, b []byte, err error) {
	for len(r.records) == 0 {
		if err := r.nextBlock(); err != nil {
			return 0, nil, err
		}
	}
	kind = r.records[0]
	n, length := binary.Uvarint(r.records[1:])
	if length <= 0 || n > uint64(len(r.records)-1-length) {
		r.records = nil
		return 0, nil, r.damaged("a record is longer than its block")
	}
	from := 1 + length
	b, r.records = r.records[from:from+int(n)], r.records[from+int(n):]
	return kind, b, nil
}

// nextBlock reads a block. After damage it looks for the next intact head.
func (r *Reader) nextBlock() error {
	r.hash(r.block)
	r.block = nil
	skipped := 0
	for {
		head, err := r.from.Peek(blockHead)
		if err != nil {
			r.from.Discard(len(head))
			r.finished = true
			if errors.Is(err, io.EOF) {
				return r.damaged("its end is missing: it was cut off")
			}
			return err
		}
		if binary.LittleEndian.Uint32(head) == blockMark && crc32.Update(r.seed, castagnoli, head[:16]) == binary.LittleEndian.Uint32(head[16:]) {
			break
		}
		r.from.Discard(1)
		skipped++
	}
	head, _ := r.from.Peek(blockHead)
	number, size, sum := binary.LittleEndian.Uint32(head[4:]), binary.LittleEndian.Uint32(head[8:]), binary.LittleEndian.Uint32(head[12:])
	expected := r.number
	r.number = number + 1
	if size > maxBlock {
		r.from.Discard(blockHead)
		return r.damaged("block %d announces %d bytes", number, size)
	}
	var block bytes.Buffer // takes no more memory than bytes arrive
	if n, err := io.CopyN(&block, r.from, blockHead+int64(size)); err != nil {
		r.finished = true
		if errors.Is(err, io.EOF) {
			return r.damaged("its end is missing: block %d was cut off after %d bytes", number, n)
		}
		return err
	}
	r.block = block.Bytes()
	if crc32.Checksum(r.block[blockHead:], castagnoli) != sum {
		return r.damaged("block %d has a wrong checksum", number)
	}
	if err := r.inflate.(flate.Resetter).Reset(bytes.NewReader(r.block[blockHead:]), nil); err != nil {
		return err // does not happen
	}
	records, err := io.ReadAll(io.LimitReader(r.inflate, maxBlock+1))
	if err != nil || len(records) > maxBlock {
		return r.damaged("block %d cannot be decompressed", number)
	}
	r.records = records
	r.room += min(listPerByte*int(size), math.MaxInt-max(r.room, 0))
	if skipped > 0 || number != expected {
		return r.damaged("%d bytes are unreadable, and block %d follows where block %d should be", skipped, number, expected)
	}
	if r.onBlock != nil {
		return r.onBlock(r.block)
	}
	return nil
}

// ReadList reads a backup to its end, which must be intact, and returns its beginning and its list.
func ReadList(from io.Reader) (Head, []Entry, error) {
	r, err := NewReader(from)
	if err != nil {
		return Head{}, nil, err
	}
	for {
		if _, err := r.Next(); errors.Is(err, io.EOF) {
			return r.Head, r.entries, nil
		} else if err != nil {
			return Head{}, nil, err
		}
	}
}

// WriteList writes a backup that has the list of another one, with its ID, but no states. For ReadBase it is as good as the other one.
func WriteList(to io.Writer, h Head, entries []Entry) error {
	w, err := NewWriter(to, h)
	if err != nil {
		return err
	}
	w.entries = entries
	_, err = w.Close()
	return err
}
