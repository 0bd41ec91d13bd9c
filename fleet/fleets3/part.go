package fleets3

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"sync"

	"github.com/minio/minio-go/v7"
)

const mib = 1 << 20

// A part is the buffer of one part of an upload. It grows by blocks, so that a small backup needs little memory and a large one leaves no
// garbage.
type part struct {
	blocks [][]byte
	size   int
}

func (p *part) append(b []byte) {
	for len(b) > 0 {
		if p.size == len(p.blocks)*mib {
			p.blocks = append(p.blocks, make([]byte, mib))
		}
		n := copy(p.blocks[p.size/mib][p.size%mib:], b)
		p.size, b = p.size+n, b[n:]
	}
}

// from returns the bytes from an offset to the end of their block.
func (p *part) from(offset int) []byte {
	block := offset / mib
	return p.blocks[block][offset%mib : min(mib, p.size-block*mib)]
}

// checksums returns the options that protect the part in transit. Buckets with Object Lock require the MD5 sum.
func (p *part) checksums() minio.PutObjectPartOptions {
	digest, signed := md5.New(), sha256.New()
	for offset := 0; offset < p.size; offset += mib {
		digest.Write(p.from(offset))
		signed.Write(p.from(offset))
	}
	return minio.PutObjectPartOptions{
		Md5Base64: base64.StdEncoding.EncodeToString(digest.Sum(nil)), Sha256Hex: hex.EncodeToString(signed.Sum(nil)), DisableContentSha256: true,
	}
}

// partReader is the body of one attempt to send a part.
type partReader struct {
	progress func(offset int)

	mu     sync.Mutex
	part   *part // nil after detach
	offset int
}

func (r *partReader) Read(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.part == nil:
		return 0, fs.ErrClosed
	case r.offset == r.part.size:
		return 0, io.EOF
	}
	n := copy(b, r.part.from(r.offset))
	r.offset += n
	r.progress(r.offset)
	return n, nil
}

// detach lets the buffer be used again. The HTTP client may go on reading a body after the request has returned.
func (r *partReader) detach() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.part = nil
}
