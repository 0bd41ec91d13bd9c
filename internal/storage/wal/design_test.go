package wal

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"
)

// The numbers in DESIGN.md are those of the code.
func TestDesignHasTheRightNumbers(t *testing.T) {
	b, err := os.ReadFile("DESIGN.md")
	must(t, err)
	text := strings.Join(strings.Fields(string(b)), " ")
	for _, want := range []string{
		fmt.Sprintf("up to %d MiB per round", maxRoundBytes>>20),
		fmt.Sprintf("the frame of each batch (%d bytes)", frameBytes),
		fmt.Sprintf("header %d B in its own page", segmentHeader),
		fmt.Sprintf("A segment has %d MiB", maxSegmentBytes>>20),
		fmt.Sprintf("portions of %d KiB, at most one every %d ms", copyBytes>>10, copyPause.Milliseconds()),
		fmt.Sprintf("a segment is 1/%d of the volume, at least %d KiB", volumeSegments, segmentBytesFor(1)>>10),
		fmt.Sprintf("on a volume below %d GiB", maxSegmentBytes*volumeSegments>>30),
		fmt.Sprintf("at most %d MiB, is reserved for these snapshots", maxKeptFree>>20),
		fmt.Sprintf("at least %d,000 replicas saves its index", leastIndexed/1000),
		fmt.Sprintf("A save is due after %d,000 records", leastUnindexed/1000),
		fmt.Sprintf("one record for every %d replicas", membersPerRecord),
		fmt.Sprintf("An extent takes %d bytes and covers up to %d KiB", unsafe.Sizeof(extent{}), mergeBytes>>10),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("DESIGN.md does not say %q", want)
		}
	}
}

func TestOtherDesignsHaveTheRightNumbers(t *testing.T) {
	for path, want := range map[string]string{
		"../store/DESIGN.md":             fmt.Sprintf("in segments of %d MiB", maxSegmentBytes>>20),
		"../../replica/engine/DESIGN.md": fmt.Sprintf("an eighth of the volume, at most %d MiB, for these snapshots", maxKeptFree>>20),
	} {
		b, err := os.ReadFile(path)
		must(t, err)
		if !strings.Contains(strings.Join(strings.Fields(string(b)), " "), want) {
			t.Errorf("%s does not say %q", path, want)
		}
	}
}
