package group

// lostResult is the error of a command or transaction that was applied, and whose result does not reach its caller. It matches ErrResultLost.
// Its outcome is Unknown, since a caller may take all others for "not applied".
type lostResult struct{ error }

func (e lostResult) Unwrap() error      { return e.error }
func (lostResult) Is(target error) bool { return target == ErrResultLost }
func (lostResult) Outcome() Outcome     { return Unknown }

// afterRun returns the error for a result that the caller cannot use.
func (i OperationInfo) afterRun(err error) error {
	if i.Query {
		return err
	}
	return lostResult{err}
}
