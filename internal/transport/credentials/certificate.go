package credentials

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// Files names PEM files: a certificate with its intermediates, its key, and the authorities that sign the certificates of
// the other side.
type Files struct {
	Cert, Key, CA string // CA may be empty if the other side shows no certificate
}

// Certificate follows the contents of Files. Its methods are safe for concurrent use.
type Certificate struct {
	files Files
	check func(*tls.Config) error
	log   *slog.Logger

	current atomic.Pointer[loaded]
	problem atomic.Pointer[error] // why the current files cannot be used; nil if they can

	reading sync.Mutex // held while the files are read; guards the following fields
	read    time.Time
	used    contents // the files that current was made from
	logged  bool     // the problem was logged
}

type contents struct{ cert, key, ca []byte }

func (c contents) equal(o contents) bool {
	return bytes.Equal(c.cert, o.cert) && bytes.Equal(c.key, o.key) && bytes.Equal(c.ca, o.ca)
}

// loaded is the result of reading the files once.
type loaded struct {
	config *tls.Config
	valid  Validity
	public *Public
}

// readInterval is the minimum time between two reads of the files. They are read when a certificate is needed.
// Modification times are not used, because links may be replaced, and two renewals may have the same time.
const readInterval = time.Second

// Open reads the files. If they cannot be used later, or if check (which may be nil) refuses them, the last good contents
// stay in use, and Problem returns the reason.
func Open(files Files, check func(*tls.Config) error, log *slog.Logger) (*Certificate, error) {
	if files.Cert == "" || files.Key == "" {
		return nil, errors.New("a certificate needs its key: name both files")
	}
	if _, err := ReadSecret(files.Key); err != nil {
		return nil, err
	}
	c := &Certificate{files: files, check: check, log: log}
	if err := c.Reload(); err != nil {
		return nil, err
	}
	return c, nil
}

// Config returns a configuration for both sides of a connection, with the current contents of the files. The caller
// must not change it.
func (c *Certificate) Config() *tls.Config {
	c.refresh(false)
	return c.current.Load().config
}

// Server returns a configuration for a listener. It follows the files. auth says whether clients need certificates.
func (c *Certificate) Server(auth tls.ClientAuthType) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, ClientAuth: auth,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			now := c.Config().Clone()
			now.MinVersion, now.ClientAuth, now.NextProtos = tls.VersionTLS12, auth, []string{"h2", "http/1.1"}
			return now, nil
		},
	}
}

// Reload reads the files now, and returns why they cannot be used.
func (c *Certificate) Reload() error {
	c.refresh(true)
	return c.Problem()
}

// Problem returns why the current files cannot be used, or nil if they can. With a problem, older contents stay in use.
func (c *Certificate) Problem() error {
	c.refresh(false)
	if err := c.problem.Load(); err != nil {
		return *err
	}
	return nil
}

// Validity returns the validity of the certificate in use.
func (c *Certificate) Validity() Validity { return c.current.Load().valid }

// refresh reads the files. Without must, it does nothing if they were read a moment ago, or are being read by another
// goroutine, because a connection must not wait for a slow disk.
func (c *Certificate) refresh(must bool) {
	if must {
		c.reading.Lock()
	} else if !c.reading.TryLock() {
		return
	}
	defer c.reading.Unlock()
	if !must && time.Since(c.read) < readInterval {
		return
	}
	now := time.Now()
	c.read = now
	next, err := c.files.read()
	if err == nil && !next.equal(c.used) {
		var l *loaded
		l, err = next.load(c.files)
		if err == nil && c.check != nil {
			if err = c.check(l.config); err != nil {
				err = fmt.Errorf("%s: %w", c.files.Cert, err)
			}
		}
		if old := c.current.Load(); err == nil && old != nil && old.valid.Includes(now) && !l.valid.Includes(now) {
			err = fmt.Errorf("%s is valid from %s to %s only: check the clocks of this machine and of its authority", c.files.Cert, l.valid.From, l.valid.Until)
		}
		if err == nil {
			err = cmp.Or(c.checkWhole(c.files.Cert, c.used.cert, next.cert), c.checkWhole(c.files.CA, c.used.ca, next.ca))
		}
		if err == nil {
			if c.current.Swap(l) != nil {
				c.log.Info("the certificate was read again", "file", c.files.Cert, "valid_until", l.valid.Until)
			}
			c.used = next
		}
	}
	if err == nil {
		c.problem.Store(nil)
		c.logged = false
		return
	}
	if c.problem.Swap(&err) != nil && !c.logged { // do not log the first failure: a renewal may be half done
		c.logged = true
		c.log.Warn("the files of the certificate cannot be used; the last good contents stay in use", "error", err)
	}
}

func (f Files) read() (c contents, err error) {
	if c.cert, err = textfile.Read(f.Cert); err != nil {
		return c, err
	}
	if c.key, err = textfile.Read(f.Key); err != nil {
		return c, err
	}
	if f.CA != "" {
		c.ca, err = textfile.Read(f.CA)
	}
	return c, err
}

func (c contents) load(f Files) (*loaded, error) {
	pair, err := tls.X509KeyPair(c.cert, c.key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", f.Cert, f.Key, err)
	}
	l := &loaded{config: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13}, valid: ValidityOf(&pair, nil)}
	if f.CA == "" {
		l.public = &Public{Chain: pair.Certificate}
		return l, nil
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(c.ca) {
		return nil, fmt.Errorf("there is no PEM certificate in %s", f.CA)
	}
	l.config.RootCAs, l.config.ClientCAs, l.config.ClientAuth = pool, pool, tls.RequireAndVerifyClientCert
	l.valid, l.public = ValidityOf(&pair, pool), publicOf(&pair, c.ca, pool)
	return l, nil
}
