package control

import (
	"context"
	"sync"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// maxNamedPauses is how many paused groups of a backup get a record of their own. The others share one for each type,
// because the number of settings is limited. A shared record also pauses again what was restored from the same backup
// earlier, and has been resumed since.
const maxNamedPauses = 16

// carriedPauses brings back the pauses that a backup has recorded for its groups. It is safe for concurrent use.
type carriedPauses struct {
	*Restores
	backup string

	mu    sync.Mutex // for all below
	named int
	types map[string]bool // that have a shared record
}

// record pauses the effects of a group that is about to be added.
func (p *carriedPauses) record(ctx context.Context, name, typeName string) error {
	r := catalog.Restore{Backup: catalog.WithItsPause(p.backup), Type: typeName, Complete: true, Paused: true}
	p.mu.Lock()
	covered := p.types[typeName]
	if p.named < maxNamedPauses {
		p.named++
		r.Names = []string{name}
	}
	p.mu.Unlock()
	if covered {
		return nil
	}
	_, err := p.Router.Propose(ctx, &catalog.SetSettings{Settings: map[string]string{r.Key(): r.Value()}})
	if err == nil && r.Names == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.types[typeName] = true
	}
	return err
}
