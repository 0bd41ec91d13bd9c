package wal

import "iter"

// foundLogs has the indexes while recovery builds them. Its time goes into cache misses, since consecutive records
// belong to any of a million members. So it finds them through pages of neighboring groups, and keeps them in arrays.
type foundLogs struct {
	pages  map[uint64]*[groupsInPage]*memberLog // the first member that was found of each group
	others map[Member]*memberLog
	arrays [][]foundLog
}

const (
	groupsInPage = 256
	logsInArray  = 128
)

type foundLog struct {
	memberLog
	firstExtents [2]extent
}

// slot returns where the index of a group's first member is kept. It does not read that memory.
func (f *foundLogs) slot(group uint64) **memberLog {
	if f.pages == nil {
		f.pages, f.others = make(map[uint64]*[groupsInPage]*memberLog), make(map[Member]*memberLog)
	}
	page := f.pages[group/groupsInPage]
	if page == nil {
		page = new([groupsInPage]*memberLog)
		f.pages[group/groupsInPage] = page
	}
	return &page[group%groupsInPage]
}

// find returns the index of a member, which is empty at first. first is the slot of its group.
func (f *foundLogs) find(m Member, first **memberLog) *memberLog {
	if *first == nil {
		*first = f.add(m)
	}
	if (*first).member == m {
		return *first
	}
	if f.others[m] == nil {
		f.others[m] = f.add(m)
	}
	return f.others[m]
}

func (f *foundLogs) add(m Member) *memberLog {
	if n := len(f.arrays); n == 0 || len(f.arrays[n-1]) == logsInArray {
		f.arrays = append(f.arrays, make([]foundLog, 0, logsInArray))
	}
	array := &f.arrays[len(f.arrays)-1]
	*array = (*array)[:len(*array)+1]
	l := &(*array)[len(*array)-1]
	l.member, l.extents = m, l.firstExtents[:0]
	return &l.memberLog
}

// existing yields the indexes of the members that exist.
func (f *foundLogs) existing() iter.Seq[*memberLog] {
	return func(yield func(*memberLog) bool) {
		for _, array := range f.arrays {
			for i := range array {
				if ml := &array[i].memberLog; ml.exists && !yield(ml) {
					return
				}
			}
		}
	}
}
