package fleetage

import (
	"fmt"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/raftfleet/raftfleet/internal/testing/saved"
)

func TestKeyFiles(t *testing.T) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	for form, text := range saved.Forms(fmt.Sprintf("# keys\n\n  %s # Ann\n", key.Recipient())) {
		if _, err := ParseRecipients([]byte(text)); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
	if _, err := ParseRecipients([]byte("#\n" + key.String())); err == nil || !strings.HasPrefix(err.Error(), "line 2 ") || strings.Contains(err.Error(), key.String()) {
		t.Errorf("a private key on a node: %v", err)
	}
}

// FuzzKeys checks that no text is accepted without a key, or as both public and private.
func FuzzKeys(f *testing.F) {
	for _, text := range []string{"", "# none\n", "age1", "AGE-SECRET-KEY-1", "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p\r\n"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		public, _ := ParseRecipients(text)
		private, _ := ParseIdentities(text)
		if public != nil && (private != nil || len(public.keys) == 0) || private != nil && len(private.keys) == 0 {
			t.Error("it is accepted")
		}
	})
}
