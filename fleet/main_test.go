package fleet_test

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
	clubMember = testbed.ClubMember
	clubRig    = testbed.ClubRig
	counter    = testbed.Counter
	jar        = testbed.Jar
	jars       = testbed.Jars
	sightings  = testbed.Sightings
	tenant     = testbed.Tenant
	tillFleet  = testbed.TillFleet
	tillState  = testbed.TillState
	tills      = testbed.Tills
)

var (
	acme         = testbed.Acme
	activate     = testbed.Activate
	add          = testbed.Add
	awaitListed  = testbed.AwaitListed
	backUp       = testbed.BackUp
	balance      = testbed.Balance
	briefly      = testbed.Briefly
	clientOf     = testbed.ClientOf
	counterType  = testbed.CounterType
	errTillShort = testbed.ErrTillShort
	eventsOf     = testbed.EventsOf
	eventually   = testbed.Eventually
	inBubble     = testbed.InBubble
	mustAdd      = testbed.MustAdd
	newClubs     = testbed.NewClubs
	newJars      = testbed.NewJars
	newOldFleet  = testbed.NewOldFleet
	newRoomType  = testbed.NewRoomType
	newTenant    = testbed.NewTenant
	newTills     = testbed.NewTills
	noErrors     = testbed.NoErrors
	onBothFleets = testbed.OnBothFleets
	patiently    = testbed.WithTime
	restored     = testbed.Restored
	skipWaits    = testbed.SkipWaits
	startClubs   = testbed.StartClubs
	startFleet   = testbed.StartFleet
	testConfig   = testbed.Config
	transact     = testbed.Transact
	withTime     = testbed.WithTime
)
