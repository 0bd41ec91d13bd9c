package backupsource

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

type wallet struct {
	Cents   int
	History []int
}

type booking struct{ Seq, Cents int }

const keptBookings = 3

var (
	wallets  = group.DefineObject("wallet", func() *wallet { return new(wallet) }).OnDemand(group.OnDemand{})
	bookings = group.Table(wallets, "bookings", func(b booking) int { return b.Seq })
	_        = group.Index(bookings, "cents", func(b booking) int { return b.Cents })
	journal  = group.Stream[booking](wallets, "journal")

	add      = group.CommandWithMeta(wallets, "add", book)
	payments = group.Query0(wallets, "history", func(w *wallet) ([]int, error) { return w.History, nil })
	give     = group.CommandWithMeta(wallets, "give", func(m group.Meta, w *wallet, to string) (group.None, error) {
		none, err := book(m, w, -1)
		return none, errors.Join(err, add.Send(m, to, 1))
	})
	redeem = group.CommandWithMeta(wallets, "redeem", func(m group.Meta, w *wallet, cents int) (none group.None, err error) {
		if w.Cents != cents {
			return none, errors.New("the voucher has another value")
		}
		group.End(m)
		return none, nil
	})
)

func book(m group.Meta, w *wallet, cents int) (group.None, error) {
	w.Cents, w.History = w.Cents+cents, append(w.History, cents)
	b := booking{len(w.History), cents}
	_, notDeleted := bookings.In(m).Delete(b.Seq - keptBookings)
	_, notAppended := journal.In(m).Append(b)
	return group.None{}, errors.Join(notDeleted, notAppended, bookings.In(m).Put(b))
}

// moveMoney keeps the sum of all wallets and messages at 0, whichever calls fail. The number of cents tells the kind of a transaction.
func moveMoney(t *testing.T, node group.Caller, worker, round int) {
	random, ctx := rand.New(rand.NewPCG(uint64(worker), uint64(round))), t.Context()
	var names []string
	for _, i := range random.Perm(24) {
		names = append(names, fmt.Sprint("w/", i))
	}
	switch worker % 6 {
	case 0:
		_ = group.Transact(ctx, node, add.On(names[0], -2), add.On(names[1], 2))
	case 1:
		_ = group.Transact(ctx, node, add.On(names[0], -6), add.On(names[1], 3), add.On(names[2], 3))
	case 2:
		_ = group.Transact(ctx, node, add.On("hot", -4), add.On(names[0], 4))
	case 3:
		_ = group.Transact(ctx, node, give.On(names[0], names[1]), give.On(names[2], names[3]))
	case 4:
		_ = group.Transact(ctx, node, add.On(names[0], 1000), redeem.On(names[1], 1<<40)) // it aborts
	default:
		voucher := fmt.Sprint("v/", worker, "/", round)
		_ = group.Transact(ctx, node, add.On(voucher, 5), add.On(names[0], -5))
		_ = group.Transact(ctx, node, redeem.On(voucher, 5), add.On(names[1], 5))
	}
}

// checkWallets returns the history of each wallet.
func checkWallets(t *testing.T, s *Source) map[string][]int {
	t.Helper()
	all, histories, sum := dump(t, s, false), make(map[string][]int), 0
	booked, journaled := make(map[string][]string), make(map[string][]string)
	for _, row := range all.rows["wallet_bookings"] {
		booked[row["object"]] = append(booked[row["object"]], row["seq"]+":"+row["cents"])
	}
	for _, row := range all.rows["wallet_journal"] {
		journaled[row["object"]] = append(journaled[row["object"]], row["item_number"]+":"+row["cents"])
	}
	for _, row := range all.rows["wallet"] {
		var history []int
		var want []string
		must(t, json.Unmarshal([]byte(strings.ToLower(row["history"])), &history))
		name, cents := row["object"], 0
		for i, n := range history {
			want, cents = append(want, fmt.Sprint(i+1, ":", n)), cents+n
		}
		if row["cents"] != fmt.Sprint(cents) || !slices.Equal(journaled[name], want) || !slices.Equal(booked[name], want[max(0, len(want)-keptBookings):]) {
			t.Fatalf("%v has the bookings %v and the journal %v", row, booked[name], journaled[name])
		}
		histories[name], sum = history, sum+cents
		delete(booked, name)
	}
	if len(booked) > 0 {
		t.Fatalf("rows without a state: %v", booked)
	}
	if inFlight := s.moment.undelivered(); sum+inFlight != 0 || inFlight > 0 && !all.notes("not delivered") {
		t.Fatalf("the wallets have %d cents, and %d are in messages; the notes are %q", sum, inFlight, all.noted)
	}
	return histories
}

func TestHazard63_ABackupShowsOneMoment(t *testing.T) {
	t.Parallel()
	f := fleettest.Start(t, 3, wallets)
	var stop atomic.Bool
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop.Store(true)
	for worker := range 18 {
		workers.Go(func() {
			for round := 0; !stop.Load(); round++ {
				moveMoney(t, f.Node(worker%3), worker, round)
			}
		})
	}
	reached := make(map[string]int)
	wanted := []string{"undecided", "message", "commit of two", "commit of three", "commit with the hot object", "commit that ends"}
	var last []byte
	var histories map[string][]int
	for round := 0; slices.ContainsFunc(wanted, func(what string) bool { return reached[what] == 0 }); round++ {
		if round == 2000 {
			t.Fatalf("the backups had only %v", reached)
		}
		var b bytes.Buffer
		made, err := f.Node(round%3).Backup(t.Context(), &b, view.BackupOptions{})
		must(t, err)
		s := open(t, b.Bytes())
		if len(made.Unconfirmed)+len(made.Missing) > 0 { // on a busy machine
			continue
		}
		last, histories = b.Bytes(), checkWallets(t, s)
		reached["message"] += s.moment.undelivered()
		for name := range s.moment.locks {
			h := histories[name]
			switch {
			case s.moment.committed(name) == 0:
				reached["undecided"]++
			case len(h) == 0:
				reached["commit that ends"]++
			default:
				reached[map[int]string{2: "commit of two", 3: "commit of three", 4: "commit with the hot object"}[max(h[len(h)-1], -h[len(h)-1])]]++
			}
		}
	}
	stop.Store(true)
	t.Log(reached)

	// A restored fleet goes on from what the source shows.
	restored := fleettest.Start(t, 1, wallets).Node(0)
	_, err := restored.Restore(t.Context(), bytes.NewReader(last), view.RestoreOptions{})
	must(t, err)
	for name, shown := range histories {
		got, err := payments.Call(t.Context(), restored, name)
		if must(t, err); !strings.HasPrefix(name, "v/") && !slices.Equal(got[:min(len(got), len(shown))], shown) {
			t.Errorf("%s has the history %v, and the backup shows %v", name, got, shown)
		}
	}
}

// The backups of these releases have transactions that their recorder has stopped halfway.
func TestHazard63_TransactionsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"release3", "release4"} {
		files := fixture(t, release)
		whole := slices.Concat(files["incremental.backup"], files["full.backup"])
		s := open(t, whole)
		all, committed, others := dump(t, s, false), "", 0
		for _, row := range all.rows["account"] {
			name := row["object"]
			_, rest, _ := strings.Cut(name, "transactions/")
			want := map[string]string{"committed/a": "70", "committed/b unheard": "110", "committed/c": "120"}[rest]
			if want == "" {
				want = "100"
			}
			if rest != "" && row["cents"] != want {
				t.Errorf("%s: %s has %s cents, want %s", release, name, row["cents"], want)
			}
			if _, locked := s.moment.locks[name]; s.moment.committed(name) > 0 {
				committed = name
			} else if locked {
				others++
			}
		}
		if committed == "" || others == 0 || !all.notes("not delivered") {
			t.Fatalf("%s has the committed lock %q, %d others, and the notes %q", release, committed, others, all.noted)
		}
		checkWithoutCoordinator(t, whole, committed, s.moment.locks[committed][0].coordinator)
	}
}

func checkWithoutCoordinator(t *testing.T, whole []byte, participant, coordinator string) {
	all := dump(t, open(t, rewrite(t, whole, func(h *backup.Head) { h.Partial = true }, func(w *backup.Writer, g backup.Group, state io.Reader) {
		if g.Name != coordinator {
			write(t, w, g, state)
		}
	})), true)
	if got := all.of("account", participant); len(got) != 0 || !slices.Contains(all.skipped, participant) {
		t.Errorf("without its coordinator, %s is %v, and %q are skipped", participant, got, all.skipped)
	}
}
