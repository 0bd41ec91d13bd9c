package catalog

import (
	"cmp"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A RewindStage says how far a Rewind is. The stages are stored.
type RewindStage uint8

// The stages. A rewind that fails or is canceled goes straight to Releasing.
const (
	RewindOver RewindStage = iota
	Freezing
	Applying
	Releasing
)

// A Rewind is the last one of the fleet. Only one runs at a time, and the catalog's leader carries it out.
type Rewind struct {
	// Name, Prefix and Type select the objects. Each may be empty.
	Name, Prefix, Type string
	To                 int64 // in ns since 1970
	FireTimers         bool
	By                 string // the name of a token

	// The catalog sets these.
	Number int64         // the log time at which it began, unless that would not make it rise
	Below  ident.GroupID // the first group that was added after that
	// ThenReleaseAll is set if the catalog was recovered or has adopted a group meanwhile. A lost rewind may then hold other objects.
	ThenReleaseAll bool
	RewindProgress
}

// SelectsAll is true only for the release of a recovered catalog, since an operator must select something.
func (r *Rewind) SelectsAll() bool { return r.Name+r.Prefix+r.Type == "" }

// SelectsName reports whether the rewind selects a name, if its group has the right type.
func (r *Rewind) SelectsName(name string) bool {
	return (r.Name == "" || name == r.Name) && strings.HasPrefix(name, r.Prefix)
}

// Selects reports whether the rewind selects a group, whenever that was added.
func (r *Rewind) Selects(name, typeName string) bool {
	return r.SelectsName(name) && (r.Type == "" || typeName == r.Type)
}

// RewindProgress is what changes in a Rewind.
type RewindProgress struct {
	Stage   RewindStage
	At      int64  // the time of its changes, 0 until it is Applying
	Objects int    // how many it has frozen
	Failure string // why it is not complete
	Waits   string // why the stage does not go on
}

func (p *RewindProgress) fields(c *coder) {
	enum(c, &p.Stage)
	c.int64(&p.At)
	c.int(&p.Objects)
	c.string(&p.Failure, MaxSetting)
	c.string(&p.Waits, MaxSetting)
}

func (r *Rewind) fields(c *coder) {
	c.string(&r.Name, MaxName)
	c.string(&r.Prefix, MaxName)
	c.string(&r.Type, MaxName)
	c.int64(&r.To)
	c.bool(&r.FireTimers)
	c.string(&r.By, MaxReason)
	c.int64(&r.Number)
	id(c, &r.Below)
	c.bool(&r.ThenReleaseAll)
	r.RewindProgress.fields(c)
}

// BeginRewind begins a rewind, which is its result. Errors: group.ErrInvalidArgument, and ErrRefused while another one runs.
type BeginRewind struct{ Rewind }

func (b *BeginRewind) check() error {
	return cmp.Or(checkText("name", b.Name, MaxName), checkText("prefix", b.Prefix, MaxName), checkText("type", b.Type, MaxName), checkText("by", b.By, MaxReason))
}

func (b *BeginRewind) apply(m *Machine, at moment) (func(*coder), error) {
	if m.rewind.Stage != RewindOver {
		return nil, refuse(ErrRefused, "another rewind is running: see fleetctl rewind --status, or stop it with --cancel")
	}
	next := b.Rewind
	next.Number, next.Below, next.RewindProgress = max(m.rewind.Number+1, at.time), ident.GroupID(m.nextGroup), RewindProgress{Stage: Freezing}
	next.ThenReleaseAll = false
	m.rewind, m.hasLives = next, true
	return next.fields, nil
}

// Result is the rewind.
func (*BeginRewind) Result(result []byte) (r Rewind, err error) {
	err = decodeResult(result, r.fields)
	return r, err
}

// AdvanceRewind replaces the progress of a rewind that is still in the stage From. Errors: group.ErrInvalidArgument and ErrPhaseMoved.
type AdvanceRewind struct {
	Number int64
	From   RewindStage
	To     RewindProgress
}

func (a *AdvanceRewind) fields(c *coder) {
	c.int64(&a.Number)
	enum(c, &a.From)
	a.To.fields(c)
}

func (a *AdvanceRewind) check() error {
	if a.From == RewindOver || a.To.Stage > Releasing || len(a.To.Failure) > MaxSetting || len(a.To.Waits) > MaxSetting {
		return refuse(group.ErrInvalidArgument, "a rewind cannot go from stage %d to %d with these texts", a.From, a.To.Stage)
	}
	return nil
}

func (a *AdvanceRewind) apply(m *Machine, at moment) (func(*coder), error) {
	if m.rewind.Number != a.Number || m.rewind.Stage != a.From {
		return nil, refuse(ErrPhaseMoved, "the rewind has gone on meanwhile: look at it again")
	}
	if m.rewind.RewindProgress = a.To; m.rewind.ThenReleaseAll {
		m.releaseAll(at)
	}
	return nothing, nil
}

// Rewind returns the last rewind. Its Number is 0 if there was none.
func (m *Machine) Rewind() Rewind {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.rewind
}

// AwaitsRewind reports whether a group must not be created yet. A rewind freezes only the objects that existed when it began. Until all of these
// are frozen, a new object could commit a transaction with one of them, and the rewind would then undo only one side of it.
func (m *Machine) AwaitsRewind(name, typeName string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.awaitsRewind(name, typeName)
}

func (m *Machine) awaitsRewind(name, typeName string) bool {
	return m.rewind.Stage == Freezing && m.rewind.Selects(name, typeName) && m.histories[typeName].Kept()
}

// heldByRewind refuses a new group that AwaitsRewind.
func (m *Machine) heldByRewind(name, typeName string, at moment) error {
	if feature.RewindBarrier.In(feature.Version(at.rules)) && m.awaitsRewind(name, typeName) {
		return refuse(ErrRefused, "group %q cannot be created while a rewind is freezing its objects: try again", name)
	}
	return nil
}
