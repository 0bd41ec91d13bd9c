package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

// postgresResult is what postgres prints.
type postgresResult struct {
	Version string             `json:"version"`
	Rows    int                `json:"rows"`
	OpsPerS map[string]float64 `json:"ops_per_s"` // by load
}

// postgresLoads are statements for pgbench. :a and :b are random rows.
var postgresLoads = []struct{ name, statement string }{
	{"update", "UPDATE account SET cents = cents + 1 WHERE id = :a RETURNING cents;"},
	{"transfer", "UPDATE account SET cents = cents + CASE WHEN id = :a THEN -1 ELSE 1 END WHERE id IN (:a, :b);"},
	{"read", "SELECT * FROM account WHERE id = :a;"},
	{"insert", "\\set a random(1000000000, 4000000000000000000)\nINSERT INTO account VALUES (:a, 1, repeat('x', 184));"},
	{"history", "INSERT INTO history VALUES (:a % 48, nextval('line'), repeat('x', 184));"},
	{"transfer_1000", "\\set a random(1, 1000)\n\\set b random(1, 1000)\n" + walletTransfer},
	{"transfer_hot", "\\set a random(2, 1000)\n\\set b 1\n" + walletTransfer},
}

// walletTransfer moves money in a table of 1,000 rows. It locks the rows in order, because a deadlock would stop both clients for a second.
const walletTransfer = "UPDATE wallet SET cents = cents + CASE WHEN id = :a THEN -1 ELSE 1 END " +
	"WHERE id = ANY (ARRAY(SELECT id FROM wallet WHERE id IN (:a, :b) ORDER BY id FOR NO KEY UPDATE));"

func newPostgresCommand() *cobra.Command {
	r := postgresResult{OpsPerS: make(map[string]float64)}
	var o options
	var programs string
	var seconds int
	var clients []int
	c := &cobra.Command{
		Use: "postgres", Short: "Measure PostgreSQL on this machine, for comparison", Args: cobra.NoArgs,
		Long: "Starts a primary and two standbys on loopback. A commit waits for two disks. pgbench updates, reads and inserts random rows of 200 bytes with\n" +
			"prepared statements; the best rate among the numbers of clients counts. transfer_1000 moves money between two of 1,000 rows, and in\n" +
			"transfer_hot one of the two is always the same. Root runs the programs as the user nobody.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Rows < 1 || r.Rows > 100_000_000 || seconds < 1 || seconds > 3600 {
				return errors.New("give 1 to 100000000 for --rows, and 1 to 3600 for --seconds")
			}
			if len(clients) == 0 || slices.Min(clients) < 1 || slices.Max(clients) > 96 {
				return errors.New("give numbers from 1 to 96 for --clients")
			}
			ctx, cancel := o.bounded(cmd.Context(), time.Duration((len(clients)+1)*len(postgresLoads)*seconds+r.Rows/10_000)*time.Second)
			defer cancel()
			if err := r.measure(ctx, programs, o.Dir, seconds, clients, cmd.ErrOrStderr()); err != nil {
				return err
			}
			var rows []row
			for _, l := range postgresLoads {
				rows = append(rows, row{l.name + ", a second", fmt.Sprintf("%12.0f", r.OpsPerS[l.name])})
			}
			return printResult(cmd.OutOrStdout(), o.JSON, r, fmt.Sprintf("PostgreSQL %s: %d rows, 3 processes", r.Version, r.Rows), rows)
		},
	}
	o.runFlags(c)
	c.Flags().IntVar(&r.Rows, "rows", 1_000_000, "rows of the table")
	c.Flags().IntVar(&seconds, "seconds", 8, "measured time of each load and number of clients")
	c.Flags().IntSliceVar(&clients, "clients", []int{32, 96}, "numbers of clients")
	c.Flags().StringVar(&programs, "programs", "", "folder with initdb, postgres and pgbench (default: what pg_config says)")
	return c
}

var pgbenchRate = regexp.MustCompile(`tps = ([\d.]+)`)

// bench runs pgbench with prepared statements, and returns its transactions per second.
func (pg *postgres) bench(ctx context.Context, clients int, args ...string) (rate float64, err error) {
	common := []string{"-n", "-M", "prepared", "-c", strconv.Itoa(clients), "-j", "2"}
	out, err := pg.run(ctx, "pgbench", append(common, args...)...)
	if err != nil {
		return 0, err
	}
	if _, err := fmt.Sscanf(pgbenchRate.FindString(out), "tps = %f", &rate); err != nil {
		return 0, fmt.Errorf("pgbench has printed no rate: %s", out)
	}
	return rate, nil
}

func (r *postgresResult) measure(ctx context.Context, programs, dir string, seconds int, counts []int, progress io.Writer) error {
	pg, err := newPostgres(programs, dir)
	if err != nil {
		return err
	}
	defer pg.stop()
	if err := pg.start(ctx,
		"CREATE TABLE account (id bigint, cents bigint, rest text) WITH (fillfactor = 90)",
		fmt.Sprintf("INSERT INTO account SELECT n, 0, repeat('x', 184) FROM generate_series(1, %d) n", r.Rows),
		"CREATE SEQUENCE line", "CREATE TABLE history (owner int, line bigint, rest text, PRIMARY KEY (owner, line))",
		"CREATE TABLE wallet (id bigint PRIMARY KEY, cents bigint, rest text) WITH (fillfactor = 50)",
		"INSERT INTO wallet SELECT n, 0, repeat('x', 84) FROM generate_series(1, 1000) n",
		"ALTER TABLE account ADD PRIMARY KEY (id)", "VACUUM ANALYZE",
	); err != nil {
		return err
	}
	if r.Version, err = pg.sql(ctx, "SELECT split_part(version(), ' ', 2)"); err != nil {
		return err
	}
	for _, l := range postgresLoads {
		script := fmt.Appendf(nil, "\\set a random(1, %d)\n\\set b random(1, %[1]d)\n%s\n", r.Rows, l.statement)
		if err := os.WriteFile(filepath.Join(pg.dir, "load.sql"), script, 0o644); err != nil {
			return err
		}
		for round, clients := range slices.Concat(counts[:1], counts) { // the first one warms up
			rate, err := pg.bench(ctx, clients, "-f", "load.sql", "-T", strconv.Itoa(seconds))
			if err != nil {
				return err
			}
			if fmt.Fprintf(progress, "%s, %d clients: %.0f a second\n", l.name, clients, rate); round > 0 {
				r.OpsPerS[l.name] = max(r.OpsPerS[l.name], rate)
			}
		}
	}
	return nil
}
