package series

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

const (
	// A new base begins when a chain has maxFiles, or when its increments have more than bytesPerBase times the
	// size of its base and more than minBytes. Otherwise a busy fleet of small objects would write bases all the time.
	maxFiles     = 720
	bytesPerBase = 3
	minBytes     = 256 << 20

	// After runFiles increments, the next one is a summary: it is based on the file before them, and takes their place
	// in the chain. A summary delays its point, so it is only made of increments that have at most runBytes.
	runFiles = 64
	runBytes = 8 << 20
	// maxSkipped is how many empty points in a row share a parent. An old parent makes it harder to find the changes.
	maxSkipped = 60

	surveyEvery = 10 * time.Minute
	// probeEvery is how often the writer looks for its base, which costs much less than a listing. Whatever deletes files
	// by their age, or all of them, takes the base first.
	probeEvery = 30 * time.Second
	// rivalFiles is how many new files of others show a second writer. A former one may still store a few.
	rivalFiles = 5
	// rebaseAfter is how long increments may fail before their parent is suspected.
	rebaseAfter = 5 * time.Minute
	// maxAdoptions is how often a new writer tries to read the newest file before it starts a base.
	maxAdoptions = 3
)

// baseAge returns the age at which a base is replaced, so that erased data leaves the backups of an idle fleet too.
func baseAge(window time.Duration) time.Duration { return min(max(window, time.Hour), 24*time.Hour) }

// A job is the state of one kind of work. Only one of each kind runs at a time.
type job struct {
	running  bool
	due      time.Duration
	failures int
	since    time.Duration // of the first of those failures
	err      error
}

func (j *job) ready(now moment) bool { return !j.running && now.mono >= j.due }

func (j *job) succeed(due time.Duration) { *j = job{due: due} }

// fail doubles the pause before the next attempt, up to a limit.
func (j *job) fail(now moment, err error, limit time.Duration) {
	if j.failures == 0 {
		j.since = now.mono
	}
	j.running, j.err, j.due = false, err, now.mono+min(time.Second<<min(j.failures, 10), limit)
	j.failures++
}

func (j *job) failingFor(now moment) time.Duration {
	if j.failures == 0 {
		return 0
	}
	return now.mono - j.since
}

// A chain is a base and the increments that the next one builds on.
type chain struct {
	files []File
	tip   *backup.Parent // of the last file
	// anchor is the parent of the next summary, and anchored counts the files up to it.
	anchor   *backup.Parent
	anchored int
	skipped  int
	// touched is the Start of the newest file that needs all of these. Other writers keep the chain because of it.
	touched time.Time
}

func newChain(files []File, tip *backup.Parent, touched time.Time) *chain {
	return &chain{files: files, tip: tip, anchor: tip, anchored: len(files), touched: touched}
}

// SizeOf returns the bytes of some files.
func SizeOf(files []File) (bytes int64) {
	for _, f := range files {
		bytes += f.Size
	}
	return bytes
}

// A plan has the decisions of one node's term as the writer of one series and catalog.
type plan struct {
	series           string
	catalog          ident.GroupID
	interval, window time.Duration

	increment, base, survey, probe job

	chain   *chain // or nil
	pending *chain // a new base, which the next increment begins to use
	order   int64  // the highest one so far

	listed    bool // a survey has succeeded
	hasFiles  bool
	empty     bool   // the fleet had no groups at the last attempt
	adoptable []File // the chain that an earlier writer has left, the newest file first
	adoptions int

	began     time.Duration // when the last increment began
	newest    File          // point; its ID is empty if there is none
	flaw      string        // why the last increment is no point
	flawed    int           // how many increments in a row were no points
	unremoved error
	strays    []string // other series that nobody writes any more
	loss      loss
	written   map[string]bool // the IDs of the files that were begun since the last survey
	surveyed  time.Time       // when that began
	rivaled   bool            // another process has been writing this series
}

// A loss is what the listings have shown of files that were deleted or cut short while points needed them.
type loss struct {
	points  int    // of the window that lacked a file in the last listing
	noticed moment // the start of the last survey that found a further loss, or zero
}

// A task is one file to write.
type task struct {
	file   File
	parent *backup.Parent // nil for a base
	began  moment
	chain  *chain
	// budget is set for a summary, which is given up if it needs more bytes.
	budget int64
	// needsGroups discards a base without groups. The fleet may be waiting for a restore from this very store.
	needsGroups bool
}

// An outcome is what a task has stored.
type outcome struct {
	file   File
	point  File // its ID is empty if the file is no point
	parent *backup.Parent
	empty  bool   // nothing had changed
	flaw   string // why an increment is no point
}

func (p *plan) newFile(now moment, kind Kind, id string) File {
	start := now.wall.UTC().Truncate(time.Millisecond)
	p.order = max(p.order+1, start.UnixMilli())
	if p.written != nil {
		p.written[id] = true
	}
	return File{Series: p.series, Kind: kind, Start: start, End: start, Order: p.order, Catalog: p.catalog, ID: id}
}

// continuable reports whether no other writer can remove a chain before its next file is stored.
func (p *plan) continuable(now moment, touched time.Time) bool {
	return now.wall.Sub(touched).Abs() < p.window+grace/2
}

func (p *plan) needsBase(now moment) bool {
	if !p.listed || p.adoptable != nil || p.pending != nil {
		return false
	}
	if p.chain == nil {
		return true
	}
	base, increments := p.chain.files[0], p.chain.files[1:]
	return len(increments) >= maxFiles || SizeOf(increments) > max(bytesPerBase*base.Size, minBytes) ||
		now.wall.Sub(base.Start).Abs() > baseAge(p.window) || p.suspectsParent(now)
}

func (p *plan) suspectsParent(now moment) bool {
	return p.increment.failingFor(now) > rebaseAfter && !isStorage(p.increment.err)
}

// beginBase returns the base to write now, or nil.
func (p *plan) beginBase(now moment, newID func() string) *task {
	if !p.base.ready(now) || !p.needsBase(now) {
		return nil
	}
	p.base.running = true
	return &task{file: p.newFile(now, Base, newID()), began: now, needsGroups: !p.hasFiles}
}

func (p *plan) endBase(now moment, o outcome, err error) {
	switch p.empty = err == errNoGroups; {
	case p.empty:
		p.base.succeed(now.mono + min(p.interval, 10*time.Second))
	case err != nil && p.chain == nil:
		p.base.fail(now, err, 30*time.Second)
	case err != nil:
		p.base.fail(now, err, 10*time.Minute)
	default:
		p.base.succeed(0)
		p.hasFiles, p.pending = true, newChain([]File{o.file}, o.parent, now.wall)
		if p.chain == nil {
			p.increment.due = 0
		}
	}
}

// beginIncrement returns the increment to write now, or nil.
func (p *plan) beginIncrement(now moment, newID func() string) *task {
	if !p.increment.ready(now) {
		return nil
	}
	if p.pending != nil {
		p.chain, p.pending, p.increment.since = p.pending, nil, now.mono
	}
	if p.chain != nil && !p.continuable(now, p.chain.touched) {
		p.chain = nil
	}
	c := p.chain
	if c == nil {
		return nil
	}
	p.increment.running, p.began = true, now.mono
	t := &task{file: p.newFile(now, Increment, newID()), parent: c.tip, began: now, chain: c}
	t.file.Parent = c.files[len(c.files)-1].ID
	switch run := c.files[c.anchored:]; {
	case SizeOf(run) > runBytes:
		c.anchor, c.anchored = c.tip, len(c.files)
	case len(run) >= runFiles:
		t.parent, t.file.Parent, t.budget = c.anchor, c.files[c.anchored-1].ID, SizeOf(run)+1<<20
	}
	return t
}

func (p *plan) endIncrement(now moment, t *task, o outcome, err error) {
	c := t.chain
	if err != nil && t.budget > 0 { // the changes since the anchor may no longer be known
		c.anchor, c.anchored = c.tip, len(c.files)
	}
	switch {
	case err == errOverBudget:
		p.increment.running = false
		return
	case err != nil:
		p.increment.fail(now, err, 10*time.Second)
		return
	}
	if p.increment.failures > 0 || now.mono-t.began.mono > grace/4 {
		p.survey.due = 0 // files may have gone meanwhile
	}
	p.increment.succeed(p.nextIncrement(now, t, o))
	if c != p.chain { // it has lost a file
		return
	}
	p.flaw, c.touched = o.flaw, o.file.Start
	if o.point.ID != "" && now.mono-t.began.mono <= grace/4 { // otherwise the survey decides
		p.newest = o.point
	}
	switch {
	case t.budget > 0:
		c.files = append(c.files[:c.anchored], o.file)
		c.tip, c.anchor, c.anchored, c.skipped = o.parent, o.parent, len(c.files), 0
	case len(c.files) == 1: // it has all that changed during the base, which no summary should repeat
		c.files = append(c.files, o.file)
		c.tip, c.anchor, c.anchored = o.parent, o.parent, len(c.files)
	case o.empty && c.skipped < maxSkipped:
		c.skipped++
	default:
		c.files, c.tip, c.skipped = append(c.files, o.file), o.parent, 0
	}
}

// nextIncrement returns when the increment after a stored one is due. If that is no point, the next one follows soon.
// Otherwise a single slow group would double the age of the newest point. The pause grows, since the cause may last.
func (p *plan) nextIncrement(now moment, t *task, o outcome) time.Duration {
	due := t.began.mono + p.interval
	if o.flaw == "" {
		p.flawed = 0
	} else {
		due = min(due, now.mono+time.Second<<min(p.flawed, 20))
		p.flawed++
	}
	return max(due, now.mono+min(now.mono-t.began.mono, backup.TurnGap))
}

// A survey is what the plan knew before a listing began. Later files need not be in the listing.
type survey struct {
	began  moment
	stored []File
	newest File
	// written has the IDs of the files that this writer has begun since the previous survey. It is nil for the first.
	written map[string]bool
	since   time.Time
}

// beginSurvey returns nil unless it is time to list the store.
func (p *plan) beginSurvey(now moment) *survey {
	if !p.survey.ready(now) {
		return nil
	}
	p.survey.running, p.survey.due = true, now.mono+surveyEvery
	s := &survey{began: now, stored: p.inUse(), newest: p.newest, written: p.written, since: p.surveyed}
	p.written, p.surveyed = make(map[string]bool), now.wall
	return s
}

// showsRival reports whether another process has stored files of the series since the previous survey.
func (s *survey) showsRival(own *Listing) bool {
	others := 0
	for _, f := range own.Files {
		if s.written != nil && f.Start.After(s.since) && f.Start.Before(s.began.wall) && !s.written[f.ID] {
			others++
		}
	}
	return others >= rivalFiles
}

// beginProbe returns the base to look for now.
func (p *plan) beginProbe(now moment) (File, bool) {
	if p.chain == nil || !p.probe.ready(now) {
		return File{}, false
	}
	p.probe.running = true
	return p.chain.files[0], true
}

// endProbe leaves it to a survey to confirm a loss.
func (p *plan) endProbe(now moment, missing bool) {
	p.probe.succeed(now.mono + probeEvery)
	if missing {
		p.survey.due = 0
	}
}

func (p *plan) inUse() (files []File) {
	for _, c := range []*chain{p.chain, p.pending} {
		if c != nil {
			files = append(files, c.files...)
		}
	}
	return files
}

// observe compares a listing with the plan, and returns the files to remove, in that order.
func (p *plan) observe(s *survey, all []*Listing) (expired []File) {
	own := newListing(p.series, nil)
	p.strays = nil
	for _, l := range all {
		if l.Series == p.series {
			own = l
		} else if s.began.wall.Sub(l.last().Start) > p.window {
			p.strays = append(p.strays, l.Series)
		}
	}
	var lost []string
	for _, f := range s.stored {
		if found, has := own.links[f.ID]; !has || found.Size != f.Size {
			lost = append(lost, f.ID)
		}
	}
	isLost := func(f File) bool { return slices.Contains(lost, f.ID) }
	broken := p.chain != nil && slices.ContainsFunc(p.chain.files, isLost)
	if broken {
		p.chain = nil
	}
	// The parent of a later point may have been stored while the listing ran.
	points := own.brokenBetween(s.began.wall.Add(-p.window), s.began.wall)
	if broken || points > p.loss.points {
		p.loss.noticed = s.began
	}
	p.loss.points, p.rivaled = points, s.showsRival(own)
	if p.pending != nil && isLost(p.pending.files[0]) {
		p.pending = nil
	}
	if p.newest == s.newest || broken {
		p.newest, _ = own.NewestIntact(time.Time{}, func(f File) bool { return !isLost(f) })
	}
	if len(own.Files) > 0 {
		p.hasFiles, p.order = true, max(p.order, own.last().Order)
	}
	if !p.listed {
		p.listed, p.adoptable = true, p.leftChain(s.began, own)
	}
	var inUse []string
	for _, f := range slices.Concat(p.inUse(), p.adoptable) {
		inUse = append(inUse, f.ID)
	}
	return own.expired(s.began.wall, p.window, inUse)
}

// leftChain returns the chain of the newest file, if it can be continued.
func (p *plan) leftChain(now moment, own *Listing) []File {
	if len(own.Files) == 0 {
		return nil
	}
	newest := own.last()
	if newest.Catalog != p.catalog || !p.continuable(now, newest.Start) {
		return nil
	}
	files, _ := own.Chain(newest)
	return files
}

// endSurvey takes the error of the listing, or else that of the removals.
func (p *plan) endSurvey(now moment, unlisted, unremoved error) {
	if unlisted != nil {
		p.survey.fail(now, unlisted, 30*time.Second)
		return
	}
	p.unremoved = unremoved
	p.survey.succeed(p.survey.due)
}

// beginAdoption returns the file that a new writer must read to continue its chain.
func (p *plan) beginAdoption(now moment) (File, bool) {
	if p.adoptable == nil || !p.increment.ready(now) {
		return File{}, false
	}
	p.increment.running = true
	return p.adoptable[0], true
}

// endAdoption takes the file's content, which is nil without an error if the chain is of no use.
func (p *plan) endAdoption(now moment, tip *backup.Parent, err error) {
	if p.adoptions++; err != nil && p.adoptions < maxAdoptions {
		p.increment.fail(now, err, 10*time.Second)
		return
	}
	if tip != nil {
		touched := p.adoptable[0].Start
		slices.Reverse(p.adoptable)
		p.chain = newChain(p.adoptable, tip, touched)
	}
	p.adoptable = nil
	p.increment.succeed(0)
}

// failure returns why the plan makes no points, or nil.
func (p *plan) failure() *job {
	switch {
	case !p.listed && p.survey.err != nil:
		return &p.survey
	case p.chain == nil && p.base.err != nil:
		return &p.base
	case p.increment.err != nil:
		return &p.increment
	}
	return nil
}
