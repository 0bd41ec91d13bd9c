package catalog

import "github.com/raftfleet/raftfleet/group"

// Reports applies many reports, each as if it were a command of its own. One that is refused is skipped. Only nodes newer than release 4 can
// read it. It has no result, and is refused only with group.ErrInvalidArgument.
type Reports struct{ All []Report }

func (r *Reports) fields(c *coder) {
	list(c, &r.All, MaxTargets, func(c *coder, one *Report) { one.fields(c) })
}

func (r *Reports) check() error {
	if len(r.All) > MaxTargets {
		return refuse(group.ErrInvalidArgument, "reports are %d: give at most %d at once", len(r.All), MaxTargets)
	}
	for i := range r.All {
		if err := r.All[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reports) apply(m *Machine, at moment) (func(*coder), error) {
	for i := range r.All {
		_, _ = r.All[i].apply(m, at) // the group's leader sees in the catalog that nothing has changed
	}
	return func(c *coder) { c.version(resultVersion) }, nil
}
