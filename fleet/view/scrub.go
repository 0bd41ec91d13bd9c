package view

import "time"

// Scrub is the progress of the scrub that runs on a node, or the result of the last one since the node started.
type Scrub struct {
	Running    bool      `json:"running"`
	Members    int       `json:"members"`        // that the node had when the scrub began
	Checked    int       `json:"checked"`        // how many of them are done
	Bytes      int64     `json:"bytes"`          // that were read
	Damaged    int       `json:"damaged"`        // members with damaged data, which is written again or rebuilt
	Unreadable int       `json:"unreadable"`     // members whose data could not be read for another reason: see the node's log
	Ended      time.Time `json:"ended,omitzero"` // of the last complete scrub, also before a restart; zero if there was none
}
