package nodes_test

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/offline"
	"github.com/raftfleet/raftfleet/internal/testing/parallel"
	"github.com/raftfleet/raftfleet/internal/testing/testbed"
)

func TestMain(m *testing.M) {
	offline.ReplaceResolver()
	parallel.Main(m)
}

// Short names for the shared fixtures.
type (
	counter    = testbed.Counter
	syncBuffer = testbed.SyncBuffer
)

const (
	current = testbed.Current
)

var (
	activate     = testbed.Activate
	add          = testbed.Add
	awaitProblem = testbed.AwaitProblem
	awaitVoters  = testbed.AwaitVoters
	backUp       = testbed.BackUp
	balance      = testbed.Balance
	clientOf     = testbed.ClientOf
	counterType  = testbed.CounterType
	eventually   = testbed.Eventually
	get          = testbed.Get
	inBubble     = testbed.InBubble
	isFlawless   = testbed.IsFlawless
	membersOf    = testbed.MembersOf
	mustAdd      = testbed.MustAdd
	newOldFleet  = testbed.NewOldFleet
	newRoomType  = testbed.NewRoomType
	noErrors     = testbed.NoErrors
	open         = testbed.Open
	openNode     = testbed.OpenNode
	patiently    = testbed.WithTime
	problemOf    = testbed.ProblemOf
	restored     = testbed.Restored
	skipWaits    = testbed.SkipWaits
	startFleet   = testbed.StartFleet
	testConfig   = testbed.Config
	withTime     = testbed.WithTime
)
