package protocol

// Begin starts a transaction in its coordinator, which is its first group by name.
type Begin struct {
	Key      Key
	Token    string // the name of the caller's token, if it has one
	Replaces HoldRef
	Expires  int64  // see Request.Expires
	Steps    []byte // in typedef.StepsFormat
}

// Request packs b for sending.
func (b Begin) Request() Request {
	return Request{
		Kind: RequestBegin, id: b.Key.ID, brief: b.Key.Brief, previous: b.Key.Use, name: b.Token,
		reply: string(b.Replaces), stamp: uint64(b.Expires), Body: b.Steps,
	}
}

// Begin unpacks a RequestBegin.
func (r *Request) Begin() Begin {
	return Begin{Key: r.Key(), Token: r.name, Replaces: HoldRef(r.reply), Expires: int64(r.stamp), Steps: r.Body}
}

// Collect asks the coordinator for the outcome of a transaction.
type Collect struct {
	Transaction ID
}

// Request packs c for sending.
func (c Collect) Request() Request { return Request{Kind: RequestCollect, id: c.Transaction} }

// Collect unpacks a RequestCollect.
func (r *Request) Collect() Collect { return Collect{Transaction: r.id} }

// Prepare locks a participant and runs its steps, or takes a hold. A direct transaction uses DirectPrepare instead.
type Prepare struct {
	Transaction ID
	Coordinator string
	Attempt     Attempt
	NoWait      bool // answer StatusBusy instead of waiting for the lock
	Replaces    HoldRef
	Expires     int64  // see Request.Expires
	Steps       []byte // in typedef.StepsFormat
}

// Request packs p for sending.
func (p Prepare) Request() Request {
	return Request{
		Kind: RequestPrepare, id: p.Transaction, name: p.Coordinator, number: uint64(p.Attempt), brief: p.NoWait,
		reply: string(p.Replaces), stamp: uint64(p.Expires), Body: p.Steps,
	}
}

// Prepare unpacks a RequestPrepare for which PreparesDirect is false.
func (r *Request) Prepare() Prepare {
	return Prepare{
		Transaction: r.id, Coordinator: r.name, Attempt: Attempt(r.number), NoWait: r.brief, Replaces: HoldRef(r.reply),
		Expires: int64(r.stamp), Steps: r.Body,
	}
}

// Decide ends a transaction in its coordinator.
type Decide struct {
	Transaction ID
	Attempt     Attempt
	Decision    []byte // an encoded transaction.Decision
}

// Request packs d for sending.
func (d Decide) Request() Request {
	return Request{Kind: RequestDecide, id: d.Transaction, number: uint64(d.Attempt), Body: d.Decision}
}

// Decide unpacks a RequestDecide.
func (r *Request) Decide() Decide {
	return Decide{Transaction: r.id, Attempt: Attempt(r.number), Decision: r.Body}
}

// Resolve ends a transaction in a participant, or ends a hold.
type Resolve struct {
	Transaction ID
	LockToken   uint64 // the lock to commit, or 0 to abort
	HoldExpired bool
	Outcome     []byte // see transaction.Participant
}

// Request packs r for sending.
func (r Resolve) Request() Request {
	return Request{
		Kind: RequestResolve, id: r.Transaction, number: r.LockToken, brief: r.HoldExpired, Body: r.Outcome,
	}
}

// Resolve unpacks a RequestResolve.
func (r *Request) Resolve() Resolve {
	return Resolve{Transaction: r.id, LockToken: r.number, HoldExpired: r.brief, Outcome: r.Body}
}

// Inquire asks the coordinator what a participant must do with its lock.
type Inquire struct {
	Transaction ID
	Participant string
}

// Request packs i for sending.
func (i Inquire) Request() Request {
	return Request{Kind: RequestInquire, id: i.Transaction, name: i.Participant}
}

// Inquire unpacks a RequestInquire.
func (r *Request) Inquire() Inquire { return Inquire{Transaction: r.id, Participant: r.name} }

// FallBack ends the Parallel attempt of a transaction in its coordinator.
type FallBack struct {
	Transaction ID
	Conflict    string // the first participant that the attempt has not locked
}

// Request packs f for sending.
func (f FallBack) Request() Request {
	return Request{Kind: RequestFallBack, id: f.Transaction, name: f.Conflict}
}

// FallBack unpacks a RequestFallBack.
func (r *Request) FallBack() FallBack { return FallBack{Transaction: r.id, Conflict: r.name} }

// Release drops the lock that one attempt has taken in a participant.
type Release struct {
	Transaction ID
	Attempt     Attempt
}

// Request packs r for sending.
func (r Release) Request() Request {
	return Request{Kind: RequestRelease, id: r.Transaction, number: uint64(r.Attempt)}
}

// Release unpacks a RequestRelease.
func (r *Request) Release() Release {
	return Release{Transaction: r.id, Attempt: Attempt(r.number)}
}

// Forget is the chore that removes a decision that all participants know.
type Forget struct {
	Transaction ID
}

// Request packs f for sending.
func (f Forget) Request() Request { return Request{Kind: ChoreForget, id: f.Transaction} }

// Forget unpacks a ChoreForget.
func (r *Request) Forget() Forget { return Forget{Transaction: r.id} }
