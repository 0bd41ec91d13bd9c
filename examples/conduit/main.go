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
// Each user is an object with sessions and follows (users.go), and each article is an object with comments and favorites (articles.go). Global
// indexes do the rest: unique ones keep names, e-mail addresses and slugs apart and find their objects, and others list articles (lists.go).
// web.go has the routes, and serve.go the calls behind them.
//
// # How far it scales
//
// No object takes part in all writes, so more processes take more of them. The price is that a list is no snapshot, and may miss an article for
// a moment after it is published. Users always see their own articles and favorites.
//
// A list asks the object of each article that it reads. This API pages by offset and wants a total, so a list reads all articles before its page,
// and counts only 100 beyond it. An API of your own should pass on the cursor of GlobalRange.Page instead. The feed reads such a list for each
// followed author, and a user can follow 1,000. To go further, send each new article to the objects of its author's followers.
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
	cfg := fleet.Config{Types: []group.Type{users, articles}}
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
