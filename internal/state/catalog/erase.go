package catalog

import "fmt"

// The settings of erases. The catalog's leader sets all but the first. The next two have an Erase as text.
const (
	eraseWantedKey    = "erase/wanted"
	eraseBegunKey     = "erase/begun"
	eraseCompletedKey = "erase/completed"
	eraseSweepingKey  = "erase/sweeping"
	eraseUnsweptKey   = "erase/unswept"
)

// Erase identifies one erase of the fleet. The zero value stands for none. A recovered catalog may repeat a number, with another time.
type Erase struct {
	Number uint64
	Time   int64 // when it began, in ns since 1970
}

func (e Erase) String() string { return fmt.Sprintf("%d %d", e.Number, e.Time) }

// ParseErase reads what String returns. Anything else gives the zero value.
func ParseErase(text string) (e Erase) {
	if text == "" {
		return Erase{}
	}
	if _, err := fmt.Sscanf(text, "%d %d", &e.Number, &e.Time); err != nil || e.String() != text {
		return Erase{}
	}
	return e
}

// WantErase returns the command that asks for another erase.
func WantErase() Command { return &SetSettings{Settings: map[string]string{eraseWantedKey: "yes"}} }

// Begin returns the command that makes e the newest erase. It serves all requests before it.
func (e Erase) Begin() Command {
	return &SetSettings{Settings: map[string]string{eraseBegunKey: e.String(), eraseWantedKey: ""}}
}

// BeginSweeping is Begin for a fleet that has global indexes, or whose last erase they have blocked. The nodes wait for EraseSwept.
func (e Erase) BeginSweeping() Command {
	return &SetSettings{Settings: map[string]string{eraseBegunKey: e.String(), eraseWantedKey: "", eraseSweepingKey: "yes", eraseUnsweptKey: ""}}
}

// EraseSwept returns the command which records that the global indexes have no deleted keys, or why they may.
func EraseSwept(failure string) Command {
	return &SetSettings{Settings: map[string]string{eraseSweepingKey: "", eraseUnsweptKey: failure}}
}

// Complete returns the command which records that all nodes have carried out e.
func (e Erase) Complete() Command {
	return &SetSettings{Settings: map[string]string{eraseCompletedKey: e.String()}}
}

// Erases has the newest erase, the newest complete one, and whether another one is wanted.
type Erases struct {
	Begun, Completed Erase
	Wanted           bool
	// Sweeping says that the newest erase waits for the global indexes. Unswept says why it has gone on without them, so that it cannot be completed.
	Sweeping bool
	Unswept  string
}

// Open reports whether the newest erase is not complete.
func (e Erases) Open() bool { return e.Begun != e.Completed }

// Erases returns what the catalog has about erases.
func (m *Machine) Erases() Erases {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return Erases{
		Begun: ParseErase(m.settings[eraseBegunKey]), Completed: ParseErase(m.settings[eraseCompletedKey]), Wanted: m.settings[eraseWantedKey] != "",
		Sweeping: m.settings[eraseSweepingKey] != "", Unswept: m.settings[eraseUnsweptKey],
	}
}
