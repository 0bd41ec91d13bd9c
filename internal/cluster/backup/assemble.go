package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
)

// keepPatch puts the chunks of the present patch aside, until the whole state that it changes arrives.
func (c *Chain) keepPatch(g *Group) error {
	e, wanted := c.wanted[g.ID]
	if (!wanted && c.list.decides(g.ID)) || !c.selected(g) {
		return nil
	}
	uses := e.sums.uses() // none until a list has told them
	err := newChunker(c.present).each(func(chunk []byte, sum chunkSum) error {
		if len(uses) > 0 && uses[sum] == 0 {
			return nil
		}
		return c.spool.put(c.TempDir, sum, chunk)
	})
	if errors.Is(err, ErrVoid) {
		return nil
	}
	return err
}

// assemble returns the state of an entry, from the spool and from an older state that is being read. Of that, only chunks that have
// moved or are repeated go into the spool.
func (c *Chain) assemble(e Entry) io.Reader {
	older, rest, uses, whole := newChunker(c.present), e.sums, e.sums.uses(), sha256.New()
	damaged := &DamageError{Group: e.Name, Reason: "a part of its state is in none of the backups"}
	find := func(want chunkSum) ([]byte, error) {
		if uses[want]--; c.spool.has(want) {
			return c.spool.get(want)
		}
		for {
			chunk, sum, err := older.next()
			if err == io.EOF {
				return nil, damaged
			}
			if err == nil && uses[sum] > 0 {
				err = c.spool.put(c.TempDir, sum, chunk)
			}
			if err != nil || sum == want {
				return chunk, err
			}
		}
	}
	return &pieces{next: func() ([]byte, error) {
		if len(rest) > 0 {
			chunk, err := find(chunkSum(rest))
			rest = rest[sumBytes:]
			whole.Write(chunk)
			return chunk, err
		}
		if sumOf(whole) != e.Sum {
			return nil, damaged
		}
		delete(c.wanted, e.ID)
		return nil, io.EOF
	}}
}

// spool keeps chunks in a temporary file without a name. It encrypts them with a key that is only in memory, since the backup may be
// encrypted. The zero value is empty.
type spool struct {
	file   *os.File
	linked bool // the system cannot remove an open file
	key    cipher.Block
	size   int64
	chunks map[chunkSum]extent
	buffer []byte // for get
	sealed []byte // for put
}

type extent struct{ offset, size int64 }

func (s *spool) open(dir string) (err error) {
	if s.file, err = os.CreateTemp(dir, "restore-*.tmp"); err != nil {
		return err
	}
	s.linked = os.Remove(s.file.Name()) != nil
	s.chunks, s.buffer, s.sealed = make(map[chunkSum]extent), make([]byte, maxChunk), make([]byte, maxChunk)
	key := make([]byte, 32)
	rand.Read(key)
	s.key, err = aes.NewCipher(key)
	return err
}

func (s *spool) has(sum chunkSum) bool { return s.chunks[sum].size > 0 }

func (s *spool) put(dir string, sum chunkSum, chunk []byte) (err error) {
	if s.has(sum) {
		return nil
	}
	if s.file == nil {
		err = s.open(dir)
	}
	if err == nil {
		cipher.NewCTR(s.key, sum[:]).XORKeyStream(s.sealed, chunk)
		_, err = s.file.WriteAt(s.sealed[:len(chunk)], s.size)
	}
	if err != nil {
		return fmt.Errorf("the restore needs a temporary file: %w: make room in that folder", err)
	}
	s.chunks[sum] = extent{s.size, int64(len(chunk))}
	s.size += int64(len(chunk))
	return nil
}

// get returns a chunk, which is valid until the next call of get.
func (s *spool) get(sum chunkSum) ([]byte, error) {
	at := s.chunks[sum]
	chunk := s.buffer[:at.size]
	if _, err := s.file.ReadAt(chunk, at.offset); err != nil {
		return nil, fmt.Errorf("read the temporary file: %v", err)
	}
	cipher.NewCTR(s.key, sum[:]).XORKeyStream(chunk, chunk)
	return chunk, nil
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
	}
	if s.linked {
		os.Remove(s.file.Name())
	}
	*s = spool{}
}
