// Clubnode is a node of package club for the rolling upgrade test, which also compiles it against the last release. It
// takes the flags that localfleet gives to fleetd run, and runs until it is killed.
//
// A POST of a club.Enrollment to the address of --http runs that function in this process, and returns true or false.
// With ?via=ADDRESS, the function runs through a fleet/client of the node with that admin address.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"strings"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/releases/club"
)

func main() {
	c := fleet.Config{Types: []group.Type{club.First.Type}, Logger: slog.Default()}
	f := flag.NewFlagSet("run", flag.ExitOnError)
	f.StringVar(&c.Name, "name", "", "")
	f.StringVar(&c.DataDir, "data", "", "")
	f.StringVar(&c.Gossip, "gossip", "", "")
	f.StringVar(&c.Listen, "listen", "", "")
	f.StringVar(&c.Admin, "admin", "", "")
	f.DurationVar(&c.StabilizationWindow, "stabilization-window", 0, "")
	f.DurationVar(&c.PurgeAfter, "purge-after", 0, "")
	f.Duration("drain-timeout", 0, "")
	f.BoolVar(&c.Local, "local", false, "")
	zone, join, web := f.String("zone", "", ""), f.String("join", "", ""), f.String("http", "127.0.0.1:0", "")
	f.Parse(os.Args[2:])
	c.Join = strings.Split(*join, ",")

	node, err := fleet.Activate(context.Background(), *zone, c)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(*web, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		added, err := enroll(r, node)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, added)
	})))
}

func enroll(r *http.Request, caller group.Caller) (bool, error) {
	var e club.Enrollment
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
		return false, err
	}
	if via := r.URL.Query().Get("via"); via != "" {
		c, err := client.New(client.Config{Addresses: []string{via}})
		if err != nil {
			return false, err
		}
		defer c.Close()
		caller = c
	}
	return club.First.Enroll(r.Context(), caller, e)
}
