package credentials

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

func TestATruncatedBundleOfAuthoritiesIsRefused(t *testing.T) {
	certificate, key := fuzzseeds.Certificate(t)
	files := filesIn(t.TempDir())
	write(t, files.Cert, certificate)
	write(t, files.Key, key)
	write(t, files.CA, slices.Concat(certificate, certificate, []byte("# a comment\n")))
	c, err := Open(files, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	trusted := c.Config().RootCAs
	for _, size := range []int{len("-----BEGIN"), len(certificate) / 2, len(certificate) - 4} {
		write(t, files.CA, slices.Concat(certificate, certificate[:size]))
		if err := c.Reload(); err == nil || !strings.Contains(err.Error(), "ends in the middle") || c.Config().RootCAs != trusted {
			t.Errorf("with %d bytes of the second certificate: %v", size, err)
		}
	}
}
