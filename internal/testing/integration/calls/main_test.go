package calls_test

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
	club       = testbed.Club
	clubMember = testbed.ClubMember
	clubRig    = testbed.ClubRig
	clubs      = testbed.Clubs
	counter    = testbed.Counter
	erasing    = testbed.Erasing
	jar        = testbed.Jar
	jars       = testbed.Jars
	lifeRig    = testbed.LifeRig
	sightings  = testbed.Sightings
	syncBuffer = testbed.SyncBuffer
	tillFleet  = testbed.TillFleet
	tillState  = testbed.TillState
	tills      = testbed.Tills
)

var (
	activate     = testbed.Activate
	awaitListed  = testbed.AwaitListed
	awaitProblem = testbed.AwaitProblem
	awaitVoters  = testbed.AwaitVoters
	backUp       = testbed.BackUp
	clientOf     = testbed.ClientOf
	counterType  = testbed.CounterType
	errTillShort = testbed.ErrTillShort
	eventually   = testbed.Eventually
	get          = testbed.Get
	inBubble     = testbed.InBubble
	membersOf    = testbed.MembersOf
	mustAdd      = testbed.MustAdd
	newClubs     = testbed.NewClubs
	newJars      = testbed.NewJars
	newTills     = testbed.NewTills
	noErrors     = testbed.NoErrors
	onBothFleets = testbed.OnBothFleets
	openNode     = testbed.OpenNode
	patiently    = testbed.WithTime
	problemOf    = testbed.ProblemOf
	restored     = testbed.Restored
	rewind       = testbed.Rewind
	skipWaits    = testbed.SkipWaits
	startClubs   = testbed.StartClubs
	startFleet   = testbed.StartFleet
	testConfig   = testbed.Config
	withTime     = testbed.WithTime
)
