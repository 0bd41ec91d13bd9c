package router

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	tablePartBytes = 1 << 20
	// loanTime is how long a holder keeps a snapshot whose borrower does not read it to its end.
	loanTime = 5 * time.Minute
	maxLoans = 2
)

// TableRequest is the body of rpc.OpTable. The zero value asks for the first part of a new snapshot.
type TableRequest struct {
	Loan   int64
	Offset uint
}

// TablePart answers a TableRequest.
type TablePart struct {
	Loan  int64
	Bytes []byte
	Last  bool
}

// loans has the snapshots that subscribers are reading, by the times at which they were made.
type loans struct {
	mu        sync.Mutex
	snapshots map[int64][]byte
}

// BorrowTable returns a copy of a holder's catalog, with everything that was committed before the call. The copy never
// changes. Unlike Role.HoldTable, this writes nothing on any node, so it works with full disks.
func (r *Router) BorrowTable(ctx context.Context) (*Complete, error) {
	err := errNoHolder
	for _, id := range r.Holders() {
		c := catalog.New()
		err = c.Restore(&tableReader{ctx: ctx, router: r, holder: id})
		if err == nil {
			return r.checkComplete(c)
		}
	}
	return nil, fmt.Errorf("read the table of groups from another node: %w: %w", err, rpc.ErrNobodyToAsk)
}

type tableReader struct {
	ctx    context.Context
	router *Router
	holder ident.NodeID
	part   TablePart // without the bytes that were read
	offset uint
}

func (t *tableReader) Read(p []byte) (int, error) {
	if len(t.part.Bytes) == 0 {
		if t.part.Last {
			return 0, io.EOF
		}
		request := rpc.EncodeRequest(rpc.OpTable, TableRequest{t.part.Loan, t.offset})
		part, err := rpc.Decoded[TablePart](t.router.AskHolder(t.ctx, t.holder, request, time.Minute))
		if err != nil {
			return 0, err
		}
		t.part = part
	}
	n := copy(p, t.part.Bytes)
	t.part.Bytes, t.offset = t.part.Bytes[n:], t.offset+uint(n)
	return n, nil
}

// ServeTable answers rpc.OpTable.
func (r *Router) ServeTable(ctx context.Context, asked TableRequest) (_ TablePart, err error) {
	if asked.Loan == 0 {
		asked.Loan, err = r.lendTable(ctx)
		if err != nil {
			return TablePart{}, err
		}
	}
	return r.loans.part(asked)
}

func (r *Router) lendTable(ctx context.Context) (loan int64, err error) {
	c, err := r.CompleteCatalog(ctx)
	if err != nil {
		return 0, err
	}
	loan = r.Exec.Now().UnixNano()
	if !r.loans.begin(loan) { // before the snapshot takes its memory
		return 0, fmt.Errorf("node %s is sending the table to others: %w", r.Name, rpc.ErrNobodyToAsk)
	}
	var snapshot bytes.Buffer
	if err := c.Snapshot()(&snapshot); err != nil {
		r.loans.end(loan)
		return 0, err
	}
	r.loans.fill(loan, snapshot.Bytes())
	r.Exec.AfterFunc(loanTime, func() { r.loans.end(loan) })
	return loan, nil
}

func (l *loans) begin(loan int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, taken := l.snapshots[loan]; taken || len(l.snapshots) == maxLoans {
		return false
	}
	if l.snapshots == nil {
		l.snapshots = make(map[int64][]byte)
	}
	l.snapshots[loan] = nil
	return true
}

func (l *loans) fill(loan int64, snapshot []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.snapshots[loan] = snapshot
}

func (l *loans) part(asked TableRequest) (TablePart, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := l.snapshots[asked.Loan]
	if asked.Offset >= uint(len(b)) {
		return TablePart{}, fmt.Errorf("the snapshot of the table has expired: %w", rpc.ErrNobodyToAsk)
	}
	b = b[asked.Offset:]
	last := len(b) <= tablePartBytes
	if last {
		delete(l.snapshots, asked.Loan)
	}
	return TablePart{asked.Loan, b[:min(len(b), tablePartBytes)], last}, nil
}

func (l *loans) end(loan int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.snapshots, loan)
}
