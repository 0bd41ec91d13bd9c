package credentials

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

func TestATruncatedFileDoesNotReplaceAWholeOne(t *testing.T) {
	certificate, key := fuzzseeds.Certificate(t)
	whole := slices.Concat(certificate, certificate, []byte("-----\n# -----BEGIN CERTIFICATE-----\n# retired\n"))
	half := certificate[:len(certificate)/2]
	files := filesIn(t.TempDir())
	write(t, files.Cert, whole)
	write(t, files.Key, key)
	write(t, files.CA, whole)
	c, err := Open(files, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	before := c.Config()
	for _, file := range []string{files.Cert, files.CA} {
		for _, tail := range [][]byte{certificate[:3], half, certificate[:len(certificate)-4], slices.Concat(half, []byte("\n"), certificate)} {
			write(t, file, slices.Concat(certificate, tail))
			if err := c.Reload(); err == nil || !strings.Contains(err.Error(), file+" has an incomplete") || c.Config() != before {
				t.Errorf("with %d bytes after the first certificate of %s: %v", len(tail), file, err)
			}
		}
		write(t, file, whole)
	}
}

// Such a node ran with release 5, so an upgrade must not stop it.
func TestANodeWithATruncatedBundleStartsAndRenewsItsCertificate(t *testing.T) {
	certificate, key := fuzzseeds.Certificate(t)
	files := filesIn(t.TempDir())
	write(t, files.Cert, certificate)
	write(t, files.Key, key)
	write(t, files.CA, slices.Concat(certificate, certificate, certificate[:100]))
	var log bytes.Buffer
	c, err := Open(files, nil, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	before := c.Config()
	write(t, files.Cert, slices.Concat(certificate, certificate))
	if err := c.Reload(); err != nil || c.Config() == before {
		t.Errorf("the renewal was not used: %v", err)
	}
	write(t, files.CA, slices.Concat(certificate, certificate[:100]))
	if c.Reload() == nil {
		t.Error("a bundle that has lost another certificate was accepted")
	}
	if strings.Count(log.String(), "incomplete certificate") != 1 {
		t.Errorf("want one warning, got:\n%s", &log)
	}
}
