package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// ErrEncrypted is returned for the states of an encrypted backup, unless a private key fits.
var ErrEncrypted = errortable.ErrEncryptedBackup

// maxSealed is how many bytes are encrypted into one record at most.
const maxSealed = 1 << 20

// A Cipher encrypts or decrypts one record.
type Cipher func([]byte) ([]byte, error)

// Encrypt calls write, which writes one backup, and writes that encrypted. ReadList and ReadBase need no key for the result.
// keys becomes Head.Keys.
func Encrypt(to io.Writer, seal Cipher, keys string, write func(io.Writer) error) error {
	plain, w := io.Pipe()
	done := make(chan error)
	go func() {
		err := encrypt(to, seal, keys, plain)
		plain.CloseWithError(err)
		done <- err
	}()
	err := write(w)
	w.CloseWithError(err)
	return cmp.Or(err, <-done)
}

// KeysOf returns Head.Keys of the backups that an encrypter writes.
func KeysOf(e view.BackupEncrypter) (string, error) {
	var sample bytes.Buffer
	if err := e.Encrypt(&sample, func(w io.Writer) error { return WriteList(w, Head{ID: zeroID}, nil) }); err != nil {
		return "", err
	}
	r, err := NewReader(&sample)
	if err != nil {
		return "", err
	}
	return r.Head.Keys, nil
}

// encrypt seals each block by itself, so that damage costs no more groups than without encryption.
func encrypt(to io.Writer, seal Cipher, keys string, plain io.Reader) error {
	r, err := NewReader(plain)
	if err != nil {
		return err
	}
	head := r.Head
	head.Keys = keys
	w, err := newWriter(to, head, cmp.Or(envelopes[r.format], formatEncrypted))
	if err != nil {
		return err
	}
	r.onBlock = func(block []byte) error {
		for part := range slices.Chunk(block, maxSealed) {
			sealed, err := seal(part)
			if err != nil {
				return err
			}
			w.record(kindSealed, sealed)
			w.flush()
		}
		return w.err
	}
	if err := r.onBlock(append([]byte(firstLine(r.format, r.Head.ID)), r.block...)); err != nil {
		return err
	}
	if w.entries, err = r.base(); err != nil {
		return err
	}
	for i := range w.entries {
		if w.entries[i].Bytes < smallState {
			w.entries[i].Sum, w.entries[i].sums = "", nil // a small state could be guessed from them
		}
	}
	w.Verdict = r.Head.Verdict
	_, err = w.Close()
	return err
}

// Decrypt returns the backup in an encrypted one, and any other stream unchanged. It leaves out damaged blocks, which a Reader then misses.
func Decrypt(from io.Reader, open Cipher) io.Reader {
	in := bufio.NewReaderSize(from, 64<<10)
	var r *Reader
	line, err := in.Peek(lineBytes)
	if err == nil || err == io.EOF {
		if format, _ := parseFirstLine(line); !isEnvelope(format) {
			return in
		}
		r, err = NewReader(in)
	}
	return &pieces{err: err, next: func() ([]byte, error) {
		for !r.finished {
			kind, b, err := r.next()
			switch {
			case errors.Is(err, ErrDamaged):
			case err != nil:
				return nil, err
			case kind == kindSealed:
				if b, err = open(b); err != nil && !errors.Is(err, ErrEncrypted) {
					err = fmt.Errorf("backup %s was altered, and cannot be decrypted: %v", r.Head.ID, err)
				}
				return b, err
			case kind == kindEnd:
				r.finished = true
			}
		}
		return nil, io.EOF
	}}
}

// pieces reads what next returns, until that fails.
type pieces struct {
	next func() ([]byte, error)
	rest []byte
	err  error
}

func (p *pieces) Read(b []byte) (int, error) {
	for len(p.rest) == 0 && p.err == nil {
		p.rest, p.err = p.next()
	}
	if p.err != nil {
		return 0, p.err
	}
	n := copy(b, p.rest)
	p.rest = p.rest[n:]
	return n, nil
}
