// Package mutants has planted bugs, which test the tests. Each mutant changes one or two source files
// so that they have a bug that real systems had, and names the test that must fail. If that test
// passes, the tests do not protect against the bug.
//
// The source tree never changes. Overlay writes the changed file to another folder, with a
// description for the -overlay flag of the go command:
//
//	go test -overlay bug.json ./consensus/...
//
// NewSchemata puts many mutants into one build, all turned off. An environment variable, see
// Switch, turns one of them on. The Level of a mutant says which kind of test finds it.
//
// All lists the mutants. Each package has a file with its own. Hazard is the number of the row
// in internal/testing/structure/HAZARDS.md, and of the tests named TestHazardNN_….
package mutants

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

var (
	// ErrStale is returned when the text that a mutant replaces does not occur
	// exactly once in its file: the source has changed. Correct the mutant's Old.
	ErrStale = errors.New("mutants: the text to replace does not occur exactly once")

	// ErrNotBuilt is returned when a mutated program does not compile, or its
	// tests could not be run. It says nothing of the tests: correct the mutant.
	ErrNotBuilt = errors.New("mutants: the mutated tests did not run")

	// ErrTimedOut is returned when the tests did not end in time. On a slow machine, they do not without the bug either.
	ErrTimedOut = errors.New("mutants: the tests timed out, and none had failed")
)

// Level is a way to find a bug.
type Level uint8

// The levels.
const (
	BySeeds    Level = iota // seeds of groups in the simulator
	ByFleets                // seeds of whole fleets
	ByCore                  // random schedules of the protocol alone, of package consensus
	BySearch                // the search of all that can happen within a scope
	ByTest                  // the test that CaughtBy names, and nothing else
	ByModel                 // generated applications, of package internal/testing/model
	BySpace                 // seeds of fleets on volumes that fill up
	ByPlatform              // seeds of fleets whose machines are replaced
	ByRunbooks              // seeds of fleets that an operator recovers
)

// Mutant is a planted bug.
type Mutant struct {
	Name   string // unique, in lower case with hyphens; it names files
	Hazard int    // the number of the hazard that it brings back
	File   string // from the module's root, with slashes
	// Old is replaced by New. It occurs exactly once in File.
	Old, New string
	// Also are further changes of the same file, where one alone is harmless.
	Also []Change
	// With is a further change of another file.
	With *Patch
	// Level is what fleetsim finds the bug with: BySeeds unless said otherwise.
	Level Level
	// Scope is that of internal/testing/explore, for BySearch. For ByModel it is like CaughtBy, see inModel.
	Scope string
	// Why says, for ByTest, why neither seeds nor the search can see the bug.
	Why string
	// CaughtBy are the arguments of "go test", separated by blanks, with which
	// the bug must be found: a package and the test's name at least.
	CaughtBy string
}

// Change replaces Old, which occurs exactly once in the file, by New.
type Change struct{ Old, New string }

// Patch is a change of a file.
type Patch struct {
	File string
	Change
}

// parts returns a mutant for each file that m changes.
func (m *Mutant) parts() []Mutant {
	if m.With == nil {
		return []Mutant{*m}
	}
	return []Mutant{*m, {Name: m.Name, File: m.With.File, Old: m.With.Old, New: m.With.New}}
}

// All returns every mutant, those of one package together.
func All() []Mutant {
	return slices.Concat(consensusMutants, groupMutants, sessionMutants, pendingMutants, recurringMutants, walMutants,
		receiptMutants, recordRuleMutants, returnMutants,
		fleetMutants, joinMutants, onDemandMutants, backupMutants, unloadMutants, recordMutants, batchMutants, damageMutants,
		diagnosisMutants, eraseMutants, bugMutants, buildMutants, objectMutants, agendaMutants, quietMutants, leaseMutants,
		togetherMutants, attemptMutants, directMutants, seriesMutants, operatorMutants, operatorIndexMutants, commandMutants,
		modelMutants, tableModelMutants, editMutants, functionMutants, deployMutants, historyMutants, indexMutants,
		creationMutants, outcomeMutants, identityMutants, finishMutants, rejectionMutants, bulkRestoreMutants, workMutants,
		contentionMutants, indexDeployMutants, rowFaultMutants, rowStartMutants, scanMutants, slowMutants, outageMutants,
		copysetMutants, adoptedIndexMutants,
		fewLinksMutants, subscriberMutants, simulatedSubscriberMutants,
		runbookMutants, longCutMutants, incrementMutants, rowPatchMutants, pointMutants,
		restartMutants, homeMutants, usageMutants, spaceMutants, platformMutants, tenantMutants, clientMutants)
}

// Find returns the mutant of that name.
func Find(name string) (Mutant, bool) {
	for _, m := range All() {
		if m.Name == name {
			return m, true
		}
	}
	return Mutant{}, false
}

// Root returns the folder of the module that the working folder is in.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("mutants: find the module: %w", err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("mutants: no go.mod in the working folder nor above it; run it within the module")
		}
		dir = parent
	}
}

// Apply returns the source with the bug in it, or ErrStale.
func (m *Mutant) Apply(source []byte) ([]byte, error) {
	for _, c := range append([]Change{{m.Old, m.New}}, m.Also...) {
		if n := bytes.Count(source, []byte(c.Old)); n != 1 {
			return nil, fmt.Errorf("%w: mutant %s, %s: %d times", ErrStale, m.Name, m.File, n)
		}
		source = bytes.Replace(source, []byte(c.Old), []byte(c.New), 1)
	}
	return source, nil
}

// Overlay writes the mutated file and its description for the go command to
// dir, and returns the description's path. The module at root is only read.
func (m *Mutant) Overlay(root, dir string) (path string, err error) {
	replace := make(map[string]string)
	for i, part := range m.parts() {
		original := filepath.Join(root, filepath.FromSlash(part.File))
		source, err := os.ReadFile(original)
		if err != nil {
			return "", fmt.Errorf("mutants: mutant %s: %w", m.Name, err)
		}
		mutated, err := part.Apply(source)
		if err != nil {
			return "", err
		}
		replace[original] = filepath.Join(dir, fmt.Sprintf("%s-%d.go", m.Name, i))
		if err := os.WriteFile(replace[original], mutated, 0o600); err != nil {
			return "", fmt.Errorf("mutants: mutant %s: %w", m.Name, err)
		}
	}
	description, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		return "", fmt.Errorf("mutants: mutant %s: %w", m.Name, err)
	}
	path = filepath.Join(dir, m.Name+".json")
	if err := os.WriteFile(path, description, 0o600); err != nil {
		return "", fmt.Errorf("mutants: mutant %s: %w", m.Name, err)
	}
	return path, nil
}
