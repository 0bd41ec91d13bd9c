// Conduit is the back end of RealWorld, a blogging site with users, articles, tags, comments, favorites and feeds.
//
//	go run ./examples/conduit
//	curl localhost:8080/api/users -d '{"user": {"username": "eve", "email": "eve@example.com", "password": "correct horse"}}'
//	curl 'localhost:8080/api/articles?tag=dragons&limit=10'
//
// The first request returns a token, which others pass in the header "Authorization: Token …". For a fleet, start the program three times
// with -data, -http, -gossip and -join, as examples/rooms shows. Give each process an -admin address too, and fleetctl can query, export and
// back up the data. Put a proxy in front for TLS and CORS, and to limit the rate of logins.
//
// Begin reading at site.go. The tables and operations are in users.go, articles.go and lists.go, and web.go has the routes.
//
// # How far it scales
//
// All data is in one object, because the API lists articles across all authors, and because indexes and unique constraints cover one object.
// So each request is one atomic step, as in a database with one primary. More processes add availability and capacity for hashing passwords,
// but not for writes: the object runs one command at a time, on one core, and its leader answers the queries. Its tables can grow to 10 GiB,
// or to 64 GiB with MaxTableBytes. That is a million articles of 5 KB each, with their comments.
//
// A query reads at most 100,000 rows, and counts at most 5,000,000 keys. Lists by tag or author read only up to the requested page. A list
// of favorites reads all of that user's favorites. The feed reads a page for each followed author, so its first page works for about 4,000 of them.
//
// To go further, first move the sessions to objects of their own, and then give each article an object with its body, comments and favorites.
// Keep only users and summaries in this object, and update the summaries with messages, at the price that lists lag a little. Beyond that, give each
// tag and each user's feed an object, and send it the new articles.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

func main() {
	cfg := fleet.Config{Types: []group.Type{sites}}
	flag.StringVar(&cfg.DataDir, "data", "", "directory for the data; empty: in memory")
	flag.StringVar(&cfg.Gossip, "gossip", "127.0.0.1:0", "address for the other processes")
	flag.StringVar(&cfg.Admin, "admin", "", "address for fleetctl, such as 127.0.0.1:7900; empty: none")
	join := flag.String("join", "", "gossip addresses of the first processes, separated by commas")
	web := flag.String("http", "127.0.0.1:8080", "address of the API")
	flag.Parse()
	cfg.InMemory, cfg.Join = cfg.DataDir == "", strings.Fields(strings.ReplaceAll(*join, ",", " "))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	node, err := fleet.Activate(ctx, "home", cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	server := &http.Server{Addr: *web, Handler: handler(node), ReadTimeout: time.Minute}
	context.AfterFunc(ctx, func() { server.Close() })
	log.Println("serving", *web)
	log.Print(server.ListenAndServe())
}
