// Chat is a team chat whose data is in tables and streams: see chat.go. It has no passwords: whoever names an address is that user.
//
//	go run ./examples/chat
//	curl localhost:8080/users -d name=eve -d address=eve@example.com
//	curl localhost:8080/channels/go/posts -d address=eve@example.com -d text=hello -H 'Idempotency-Key: 1'
//	curl localhost:8080/channels/go/posts/1 -d address=eve@example.com -d text=hi
//	curl localhost:8080/channels/go/posts     # older pages: ?cursor=
//	curl -N localhost:8080/channels/go/changes  # server-sent events; after a page: ?after=POSITION
//	curl -X DELETE localhost:8080/users/eve   # also removes her posts
//
// For a fleet, start it three times with -data, -http, -gossip and -join, as examples/rooms shows.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

var exportDir = flag.String("export", "", "folder that gets all changes as JSON; empty: none")

// export writes a file for each batch. One that comes again begins at the same position, so it replaces its file.
func export(_ context.Context, _ group.Caller, channel string, items []group.Item[group.Change[Post]]) error {
	if *exportDir == "" {
		return nil
	}
	f, err := os.CreateTemp(*exportDir, "*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(json.NewEncoder(f).Encode(items), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), filepath.Join(*exportDir, fmt.Sprintf("%.200s-%s.json", url.PathEscape(channel), items[0].Position)))
}

// mux has the routes. The default mux would also serve /debug/vars, which a dependency registers there, and which shows the command line.
var mux = http.NewServeMux()

// route serves the result of a call as JSON. A request with an Idempotency-Key can be repeated.
func route[R any](pattern string, call func(r *http.Request, key ...group.CallOption) (R, error)) {
	mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		var key []group.CallOption
		if text := r.Header.Get("Idempotency-Key"); text != "" {
			key = append(key, group.WithKey(text))
		}
		result, err := call(r, key...)
		if err == nil {
			json.NewEncoder(w).Encode(result)
			return
		}
		status, _ := group.HTTPStatus(err)
		if errors.Is(err, errNotFound) {
			status = http.StatusNotFound
		}
		http.Error(w, err.Error(), status)
	})
}

func channelOf(r *http.Request) string { return "channel/" + r.PathValue("channel") }

func addRoutes(node group.Caller) {
	route("POST /users", func(r *http.Request, key ...group.CallOption) (User, error) {
		return signUp.Call(r.Context(), node, directory, User{r.FormValue("name"), r.FormValue("address")}, key...)
	})
	route("GET /users", func(r *http.Request, _ ...group.CallOption) (User, error) {
		return findUser.Call(r.Context(), node, directory, r.FormValue("address"))
	})
	route("DELETE /users/{name}", func(r *http.Request, key ...group.CallOption) (bool, error) {
		return removeUser.Call(r.Context(), node, directory, r.PathValue("name"), key...)
	})
	for path, command := range map[string]*group.Operation[Channel, Post, Post]{"posts": say, "posts/{seq}": edit} {
		route("POST /channels/{channel}/"+path, func(r *http.Request, key ...group.CallOption) (Post, error) {
			u, err := findUser.Call(r.Context(), node, directory, r.FormValue("address"))
			if err != nil {
				return Post{}, err
			}
			seq, _ := strconv.ParseUint(r.PathValue("seq"), 10, 64) // no post has 0
			return command.Call(r.Context(), node, channelOf(r), Post{seq, u.Name, r.FormValue("text")}, key...)
		})
	}
	route("GET /channels/{channel}/posts", func(r *http.Request, _ ...group.CallOption) (History, error) {
		return history.Call(r.Context(), node, channelOf(r), r.FormValue("cursor"))
	})
	mux.HandleFunc("GET /channels/{channel}/changes", func(w http.ResponseWriter, r *http.Request) {
		after, err := group.ParsePosition(cmp.Or(r.Header.Get("Last-Event-ID"), r.FormValue("after")))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprintf(w, "id: %s\n", after) // so a client keeps its position if the next event has none
		http.NewResponseController(w).Flush()
		for item, err := range changes.Follow(r.Context(), node, channelOf(r), after) {
			if errors.Is(err, group.ErrTrimmed) || errors.Is(err, group.ErrStreamBroken) {
				fmt.Fprint(w, "event: reload\ndata: read the history again\n\n")
			} else if b, _ := json.Marshal(item.Value); err == nil { // after other errors, the browser connects again
				fmt.Fprintf(w, "id: %s\ndata: %s\n\n", item.Position, b)
			}
			http.NewResponseController(w).Flush()
		}
	})
}

func main() {
	data := flag.String("data", "", "folder for the state; empty: in memory")
	web := flag.String("http", "127.0.0.1:8080", "address of the service")
	gossip := flag.String("gossip", "127.0.0.1:0", "address for the other processes")
	join := flag.String("join", "", "gossip addresses of the first processes, separated by commas")
	admin := flag.String("admin", "", "address for fleetctl, such as 127.0.0.1:7900; empty: none")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	node, err := fleet.Activate(ctx, "home", fleet.Config{
		DataDir: *data, InMemory: *data == "", Gossip: *gossip, Listen: "127.0.0.1:0", Admin: *admin, Types: []group.Type{directories, channels},
		Join: strings.Fields(strings.ReplaceAll(*join, ",", " ")),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	addRoutes(node)
	server := &http.Server{Addr: *web, Handler: mux}
	context.AfterFunc(ctx, func() { server.Close() })
	log.Println("serving", *web)
	log.Print(server.ListenAndServe())
}
