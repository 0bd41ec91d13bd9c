package consensus

import "testing"

func TestHazard292_ThriftyReads(t *testing.T) {
	playStory(t, "thrifty_reads")
	playStory(t, "thrifty_reads_of_five")
}
