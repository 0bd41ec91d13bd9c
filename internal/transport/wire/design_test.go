package wire

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The numbers in DESIGN.md are those of the code.
func TestDesignHasTheRightNumbers(t *testing.T) {
	b, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(string(b)), " ")
	var c Config
	c.withDefaults()
	for _, want := range []string{
		fmt.Sprintf("streams | up to %d,", maxStreams),
		fmt.Sprintf("A handshake may take %v, and at most %d are under way", short(c.dialTimeout), maxHandshakes),
		fmt.Sprintf("136 140 %d +", helloBytes),
		fmt.Sprintf("64 %d +", welcomeBytes),
		fmt.Sprintf("8 %d +", proofBytes),
		fmt.Sprintf("name (%d bytes", MaxNameBytes),
		fmt.Sprintf("up to %d KiB, requests", frameTarget>>10),
		fmt.Sprintf("blocks of %d KiB", blockBytes>>10),
		fmt.Sprintf("At most %d MiB wait for a peer in one class, and one message has at most %d MiB", c.maxQueuedBytes>>20, c.maxFrameBytes>>20),
		fmt.Sprintf("(%d KiB to %d KiB, depending on the rate)", minChunk>>10, maxChunk>>10),
		fmt.Sprintf("at most every %v", short(timerGrain)),
		fmt.Sprintf("no byte moves for %v", short(c.stall)),
		fmt.Sprintf("a ping every %v", short(c.keepAlive)),
		fmt.Sprintf("was silent for %v", short((&Transport{cfg: c}).silence())),
		fmt.Sprintf("%v for a block", short(c.stall)),
		fmt.Sprintf("for %v to %v (exponential", short(firstPause), short(maxPause)),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("DESIGN.md does not say %q", want)
		}
	}
}

// short writes 3s as "3 s" and 20ms as "20 ms".
func short(d fmt.Stringer) string {
	s := d.String()
	digits := strings.TrimRight(s, "ms")
	return digits + " " + s[len(digits):]
}
