package releases

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/parallel"
)

func TestMain(m *testing.M) { parallel.Main(m) }
