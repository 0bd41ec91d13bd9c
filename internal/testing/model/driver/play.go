package driver

import "time"

// A System is the product under test, with or without nodes.
type System interface {
	// Now returns the true time.
	Now() time.Time
	// Wait lets time pass.
	Wait(time.Duration)
	// Err returns an error if a check of the system itself has failed.
	Err() error
}

// A Spec carries out the steps of one case, and checks what it observes.
type Spec[Step any] interface {
	Begin()
	Step(Step)
	// Finish checks what must hold in the end. It is not called after a failure.
	Finish()
	// GoesOn records any error of the system, and reports whether the case has passed so far.
	GoesOn() bool
}

// Play is the run loop of all models. It starts a system, stores it in *system for the specification, and plays steps
// until one fails. It returns a violation only if the system does not start; the specification records all others.
func Play[S System, Step any](start func(use func(S)) error, system *S, spec Spec[Step], steps []Step) *Violation {
	err := start(func(started S) {
		*system = started
		spec.Begin()
		for i := 0; i < len(steps) && spec.GoesOn(); i++ {
			spec.Step(steps[i])
		}
		if spec.GoesOn() {
			spec.Finish()
			spec.GoesOn()
		}
	})
	if err != nil {
		return Violationf("the system does not start", "%v", err)
	}
	return nil
}
