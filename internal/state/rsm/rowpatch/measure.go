package rowpatch

import (
	"bytes"
	"io"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Measured passes a state on as it is, and finds out on the way whether patches can build on it.
type Measured struct {
	source source
	rows   *rows.Merge
	over   bool // the rows have ended, or are of no use
	digest Digest
}

// source keeps what was read ahead, and the first error, which a parser might hide.
type source struct {
	r     io.Reader
	ahead bytes.Buffer
	err   error
}

func (s *source) Read(b []byte) (n int, _ error) {
	if s.err == nil {
		n, s.err = s.r.Read(b)
		s.ahead.Write(b[:n])
	}
	return n, s.err
}

// Measure accepts any bytes.
func Measure(state io.Reader) *Measured { return &Measured{source: source{r: state}} }

func (m *Measured) Read(b []byte) (int, error) {
	s := &m.source
	for s.ahead.Len() == 0 && !m.over {
		m.step()
	}
	switch {
	case s.ahead.Len() > 0:
		return s.ahead.Read(b)
	case s.err != nil:
		return 0, s.err
	}
	return s.r.Read(b)
}

func (m *Measured) step() {
	if m.rows == nil {
		m.rows, m.over = rows.NewMerge(io.Discard, &m.source, nil), skipHead(&m.source) != nil
		return
	}
	err := m.rows.Step()
	m.over = err != nil
	if total := m.rows.Total(); err == io.EOF && total.Bytes >= MinBytes {
		m.digest = DigestOf(total.Sum)
	}
}

// Digest is valid when the state was read to its end. It is empty unless the state has large tables in only one
// version.
func (m *Measured) Digest() Digest { return m.digest }
