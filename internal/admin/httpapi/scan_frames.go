package httpapi

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// The answer to a scan is a sequence of frames. It is complete only if the last one is frameEnd. Numbers are little-endian.
//
//	frame = kind(1) length(4) body
//	batch = part object rows skipped note cells(rest); each but the last is one cell, see relation.Value
const (
	frameBatch = 'b'
	frameBeat  = 'h' // without a body
	frameEnd   = 'e' // likewise
	frameError = 'x' // an Error as JSON

	frameHead = 5
	// maxFrameBytes is more than the largest row has, with the others of its batch.
	maxFrameBytes = 40 << 20
	// maxFrameRows limits a batch, whose rows may have no columns.
	maxFrameRows = 1 << 16
)

var errBadFrame = errors.New("it has sent something that is not the answer to this scan")

func appendFrame(dst []byte, kind byte, body []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(append(dst, kind), uint32(len(body))), body...)
}

func appendBatch(dst []byte, b relation.Batch) []byte {
	dst = appendFrame(dst, frameBatch, nil)
	begin := len(dst)
	for _, v := range [...]relation.Value{
		relation.IntegerOf(int64(b.Part)), relation.TextOf(b.Object), relation.IntegerOf(int64(b.Rows)), relation.TextOf(b.Skipped), relation.TextOf(b.Note),
	} {
		dst = v.Append(dst)
	}
	dst = append(dst, b.Cells...)
	binary.LittleEndian.PutUint32(dst[begin-4:], uint32(len(dst)-begin))
	return dst
}

// A frameReader reads the answer to a scan with some parts.
type frameReader struct {
	from  io.Reader
	parts []relation.Part
	body  bytes.Buffer
}

// next returns a batch that is valid until the next call, and an empty one for a heartbeat. The error is io.EOF only after frameEnd, and an *Error
// only if the node has sent it.
func (f *frameReader) next() (relation.Batch, error) {
	var head [frameHead]byte
	_, err := io.ReadFull(f.from, head[:])
	size := int64(binary.LittleEndian.Uint32(head[1:]))
	if f.body.Reset(); err == nil && size > maxFrameBytes {
		err = errBadFrame
	} else if err == nil {
		_, err = io.CopyN(&f.body, f.from, size)
	}
	switch {
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	case err != nil, head[0] == frameBeat:
	case head[0] == frameBatch:
		return f.batch()
	case head[0] == frameEnd:
		err = io.EOF
	default:
		failed := new(Error)
		if err = failed; head[0] != frameError || json.Unmarshal(f.body.Bytes(), failed) != nil || failed.Message == "" {
			err = errBadFrame
		}
	}
	return relation.Batch{}, err
}

func (f *frameReader) batch() (relation.Batch, error) {
	var head [5]relation.Value
	cells, err := relation.ReadRow(head[:], f.body.Bytes())
	part, rows := head[0].Int, head[2].Int
	if err != nil || uint64(part) >= uint64(len(f.parts)) || uint64(rows) > maxFrameRows || rows*int64(len(f.parts[part].Table.Columns)) > int64(len(cells)) {
		return relation.Batch{}, errBadFrame
	}
	return relation.Batch{Part: int(part), Object: string(head[1].Bytes), Rows: int(rows), Cells: cells, Skipped: string(head[3].Bytes), Note: string(head[4].Bytes)}, nil
}
