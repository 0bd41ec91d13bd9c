package storage_test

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
	erasing    = testbed.Erasing
	syncBuffer = testbed.SyncBuffer
)

var (
	acme          = testbed.Acme
	activate      = testbed.Activate
	add           = testbed.Add
	awaitListed   = testbed.AwaitListed
	awaitProblem  = testbed.AwaitProblem
	awaitRewind   = testbed.AwaitRewind
	awaitVoters   = testbed.AwaitVoters
	backUp        = testbed.BackUp
	briefly       = testbed.Briefly
	clientOf      = testbed.ClientOf
	counterType   = testbed.CounterType
	dossierPlaces = testbed.DossierPlaces
	dossierValue  = testbed.DossierValue
	dossiers      = testbed.Dossiers
	eventsOf      = testbed.EventsOf
	eventually    = testbed.Eventually
	get           = testbed.Get
	isFlawless    = testbed.IsFlawless
	mustAdd       = testbed.MustAdd
	newClubs      = testbed.NewClubs
	newJars       = testbed.NewJars
	newTenant     = testbed.NewTenant
	noErrors      = testbed.NoErrors
	open          = testbed.Open
	patiently     = testbed.WithTime
	restored      = testbed.Restored
	rewind        = testbed.Rewind
	skipWaits     = testbed.SkipWaits
	testConfig    = testbed.Config
	transact      = testbed.Transact
	withTime      = testbed.WithTime
)
