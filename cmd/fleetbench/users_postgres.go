package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

var usersSchema = []string{
	`CREATE TABLE users (name text PRIMARY KEY, email text UNIQUE, profile text, visits bigint DEFAULT 0,
		mails bigint DEFAULT 0, cents bigint DEFAULT 0, expires timestamptz) WITH (fillfactor = 90)`,
	`CREATE INDEX ON users (expires) WHERE expires IS NOT NULL`,
	`CREATE TABLE events (name text, number bigint, text text, PRIMARY KEY (name, number))`,
	`CREATE TABLE keys (name text, key text, result bigint, PRIMARY KEY (name, key))`,
	`CREATE TABLE jobs (id bigserial PRIMARY KEY, name text, email text)`,
}

const (
	selectUser = `SELECT email, profile, visits, mails, cents FROM users `
	visitUser  = `UPDATE users SET visits = visits + 1 WHERE name = 'user/' || :name RETURNING name, visits, email`
	afterVisit = `WITH u AS (` + visitUser + `) `
)

// userStatements are the calls as statements for pgbench.
var userStatements = map[string]string{
	"signup": `INSERT INTO users (name, email, profile)
		VALUES ('user/' || :name, :email || '@example.com', '` + profileText + `')`,
	"read":   selectUser + `WHERE name = 'user/' || :name`,
	"login":  selectUser + `WHERE email = :email || '@example.com'`,
	"update": visitUser,
	"keyed":  afterVisit + `INSERT INTO keys SELECT name, :key, visits FROM u`,
	"timer":  `UPDATE users SET visits = visits + 1, expires = now() + '1 hour' WHERE name = 'user/' || :name`,
	"row":    afterVisit + `INSERT INTO events SELECT name, visits, '` + eventText + `' FROM u`,
	"effect": afterVisit + `INSERT INTO jobs (name, email) SELECT name, email FROM u`,
	"transfer": `UPDATE users SET cents = cents + CASE WHEN name = 'user/' || :name THEN -1 ELSE 1 END
		WHERE name IN ('user/' || :name, 'user/' || :other)`,
}

// jobWorker finishes jobs in batches until it is killed. Like the effects, the jobs only record their results.
const jobWorker = `DO $$
DECLARE finished bigint;
BEGIN LOOP
	BEGIN
		WITH done AS (
			DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED)
			RETURNING name)
		UPDATE users SET mails = mails + n FROM (SELECT name, count(*) n FROM done GROUP BY name) d
		WHERE users.name = d.name;
		GET DIAGNOSTICS finished = ROW_COUNT;
	EXCEPTION WHEN deadlock_detected THEN finished = 0;
	END;
	COMMIT;
	IF finished < 50 THEN PERFORM pg_sleep(0.02); END IF;
END LOOP; END $$`

// userScript returns the script of pgbench for one kind of call.
func (b *usersBench) userScript(kind string) []byte {
	choice := fmt.Sprintf("\\set id random(0, %d)", b.Groups-1)
	switch kind {
	case "signup":
		choice = fmt.Sprintf("\\set id :round * %d + :client_id\n\\set round :round + 1", b.clients)
	case "keyed":
		choice += "\n\\set key random(1, 4000000000000000000)"
	case "transfer":
		choice += fmt.Sprintf("\n\\set to (:id + random(1, %d)) %% %d", b.Groups-1, b.Groups)
		choice += "\n\\set other " + nameScattering.expression("to")
	}
	return fmt.Appendf(nil, "%s\n\\set name %s\n\\set email %s\n%s;\n",
		choice, nameScattering.expression("id"), emailScattering.expression("id"), userStatements[kind])
}

// measurePostgres adds the rates of PostgreSQL to the results of the fleet.
func (b *usersBench) measurePostgres(ctx context.Context, pg *postgres, progress io.Writer) error {
	for kind := range userStatements {
		if err := os.WriteFile(filepath.Join(pg.dir, kind), b.userScript(kind), 0o644); err != nil {
			return err
		}
	}
	if err := pg.start(ctx, usersSchema...); err != nil {
		return err
	}
	var worker sync.WaitGroup
	defer worker.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	worker.Go(func() {
		_, err := pg.sql(ctx, jobWorker)
		cancel(fmt.Errorf("the worker for jobs has ended: %w", err))
	})
	err := b.drivePostgres(ctx, pg, progress)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (b *usersBench) drivePostgres(ctx context.Context, pg *postgres, progress io.Writer) error {
	run := func(load, limit string) (float64, error) {
		args := []string{"-D", "round=0", limit}
		for kind, weight := range sharesOf(load) {
			args = append(args, "-f", kind+"@"+strconv.Itoa(weight))
		}
		return pg.bench(ctx, b.clients, args...)
	}
	measure := func(load, limit string) (err error) {
		r := b.result.Loads[load]
		if r.Postgres, err = run(load, limit); err != nil {
			return fmt.Errorf("%s: %w", load, err)
		}
		if r.Postgres > 0 {
			r.Ratio = r.OpsPerS / r.Postgres
		}
		fmt.Fprintf(progress, "PostgreSQL, %s: %.0f a second\n", load, r.Postgres)
		return nil
	}
	// pgbench gives all callers the same number of calls, and counts whole seconds, so both limits are rounded up.
	calls := func(n int) string { return fmt.Sprint("--transactions=", (n+b.clients-1)/b.clients) }
	seconds := func(d time.Duration) string { return fmt.Sprint("--time=", math.Ceil(d.Seconds())) }

	if err := measure("signup", calls(b.Groups)); err != nil {
		return err
	}
	if _, err := pg.sql(ctx, "VACUUM ANALYZE users"); err != nil {
		return err
	}
	if b.warm > 0 {
		if _, err := run("update", calls(b.warm*b.Groups)); err != nil {
			return err
		}
	}
	for _, load := range b.loads {
		if b.Warmup > 0 {
			if _, err := run(load, seconds(b.Warmup)); err != nil {
				return fmt.Errorf("%s: %w", load, err)
			}
		}
		if err := measure(load, seconds(b.Duration)); err != nil {
			return err
		}
	}
	return nil
}
