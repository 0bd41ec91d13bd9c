package consensus

import "testing"

func TestHazard292_ThriftyReads(t *testing.T) { playStory(t, "thrifty_reads") }
