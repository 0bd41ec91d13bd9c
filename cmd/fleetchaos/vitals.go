//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"time"
)

// vitals is what a node's process uses. In a soak, it writes them to a file beside its data directory.
type vitals struct {
	At                    time.Time
	Heap, Resident        int64 // bytes; the heap is what a garbage collection leaves
	Goroutines, OpenFiles int
}

func vitalsFile(dataDir string) string { return dataDir + ".vitals" }

// profiles are written with the vitals, so that a leak can be found without another run.
var profiles = []string{"heap", "goroutine"}

// publishVitals writes the vitals and profiles until the process ends.
func publishVitals(dataDir string, every time.Duration, log *slog.Logger) {
	for range time.Tick(every) {
		if err := writeVitals(dataDir); err != nil {
			log.Error("the vitals cannot be written", "error", err)
		}
	}
}

func writeVitals(dataDir string) error {
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	var pages, resident int64
	if _, err := fmt.Sscan(string(statm), &pages, &resident); err != nil {
		return err
	}
	v := vitals{time.Now(), int64(memory.HeapAlloc), resident * int64(os.Getpagesize()), runtime.NumGoroutine(), len(files)}
	err = replaceFile(vitalsFile(dataDir), func(f *os.File) error { return json.NewEncoder(f).Encode(v) })
	for _, name := range profiles {
		err = errors.Join(err, replaceFile(dataDir+"."+name, func(f *os.File) error { return pprof.Lookup(name).WriteTo(f, 0) }))
	}
	return err
}

// replaceFile writes a file so that no reader sees a part of it.
func replaceFile(name string, write func(*os.File) error) error {
	f, err := os.Create(name + ".new")
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}

func readVitals(dataDir string) (v vitals, err error) {
	b, err := os.ReadFile(vitalsFile(dataDir))
	if err != nil {
		return v, err
	}
	return v, json.Unmarshal(b, &v)
}

// keepProfiles keeps the newest profiles of a node under names with a suffix.
func keepProfiles(dataDir, suffix string) (err error) {
	for _, name := range profiles {
		err = errors.Join(err, os.Rename(dataDir+"."+name, dataDir+"."+name+suffix))
	}
	return err
}
