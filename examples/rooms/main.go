// Rooms is a web service in which people see who else is in a room. Each room is a group of its own: it begins when the
// first person enters and ends when the last one leaves. Whoever closes the page leaves after ten seconds.
//
// Start it on as many machines as you like, each with the same list of gossip addresses. On one machine:
//
//	go run ./examples/rooms -data /tmp/rooms/1 -http :8081 -gossip 127.0.0.1:7001 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//	go run ./examples/rooms -data /tmp/rooms/2 -http :8082 -gossip 127.0.0.1:7002 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//	go run ./examples/rooms -data /tmp/rooms/3 -http :8083 -gossip 127.0.0.1:7003 -join 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//
// Then open http://localhost:8081 and http://localhost:8082, and kill any one of the processes.
package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"net/http"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

// Room is the state of one room.
type Room struct{ People map[string]bool }

var rooms = group.DefineObject("room", func() *Room { return &Room{People: map[string]bool{}} }).
	OnDemand(group.OnDemand{MaxGroups: 1_000_000}) // the default is 100 000

// leave is called by the page, or by the timer that enter sets.
var leave = group.CommandWithMeta(rooms, "leave", func(m group.Meta, r *Room, name string) (group.None, error) {
	delete(r.People, name)
	if len(r.People) == 0 {
		group.End(m)
	}
	return group.None{}, nil
})

// enter is called when somebody opens the page, and again every few seconds as a sign of life.
var enter = group.CommandWithMeta(rooms, "enter", func(m group.Meta, r *Room, name string) (group.None, error) {
	r.People[name] = true
	return group.None{}, leave.Schedule(m, name, m.Now().Add(10*time.Second), name)
})

var people = group.Query0(rooms, "people", func(r *Room) ([]string, error) {
	return slices.Sorted(maps.Keys(r.People)), nil
})

//go:embed page.html
var page []byte

// handler serves the page and three calls: enter and leave a room, and watch who is in it.
func handler(node *fleet.Node) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) { w.Write(page) })
	for path, command := range map[string]*group.Operation[Room, string, group.None]{"enter": enter, "leave": leave} {
		mux.HandleFunc("POST /{room}/"+path, func(w http.ResponseWriter, r *http.Request) {
			if _, err := command.Call(r.Context(), node, "room/"+r.PathValue("room"), r.FormValue("name")); err != nil {
				status, _ := group.HTTPStatus(err)
				http.Error(w, err.Error(), status)
			}
		})
	}
	mux.HandleFunc("GET /{room}/people", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for names, err := range people.Watch(r.Context(), node, "room/"+r.PathValue("room")) {
			if err != nil {
				return // the page connects again
			}
			b, _ := json.Marshal(names)
			fmt.Fprintf(w, "data: %s\n\n", b)
			http.NewResponseController(w).Flush()
		}
	})
	return mux
}

func main() {
	data := flag.String("data", "", "folder for the state; empty: in memory")
	web := flag.String("http", ":8080", "address of the web page")
	gossip := flag.String("gossip", "127.0.0.1:0", "address for the other processes")
	join := flag.String("join", "", "gossip addresses of the first processes, separated by commas")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	cfg := fleet.Config{DataDir: *data, InMemory: *data == "", Gossip: *gossip, Listen: "127.0.0.1:0", Types: []group.Type{rooms}}
	if *join != "" {
		cfg.Join = strings.Split(*join, ",")
	}
	node, err := fleet.Activate(ctx, "home", cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	server := &http.Server{Addr: *web, Handler: handler(node)}
	go func() {
		<-ctx.Done()
		server.Close()
	}()
	log.Println("open", *web)
	if err := server.ListenAndServe(); err != http.ErrServerClosed {
		log.Print(err)
	}
}
