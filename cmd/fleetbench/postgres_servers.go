package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// postgres is a primary with two synchronous standbys, in a temporary folder.
type postgres struct {
	programs, dir  string
	port, password string               // of the primary
	user           *syscall.SysProcAttr // nil: that of this process
	servers        []*exec.Cmd
}

// PostgreSQL refuses to run as root. So root runs it with this user and group id.
const nobody = 65534

func newPostgres(programs, parent string) (pg *postgres, err error) {
	if programs == "" {
		out, err := exec.Command("pg_config", "--bindir").Output()
		if err != nil {
			return nil, fmt.Errorf("find PostgreSQL: %w; install it, or give --programs", err)
		}
		programs = strings.TrimSpace(string(out))
	}
	pg = &postgres{password: rand.Text()}
	if pg.programs, err = filepath.Abs(programs); err != nil {
		return nil, err
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer free.Close()
	_, pg.port, _ = net.SplitHostPort(free.Addr().String())
	if pg.dir, err = os.MkdirTemp(parent, "fleetbench-"); err != nil {
		return nil, fmt.Errorf("make a folder for the data: %w; see --dir", err)
	}
	if err = os.WriteFile(filepath.Join(pg.dir, "password"), []byte(pg.password), 0o644); err == nil && os.Geteuid() == 0 {
		pg.user, err = asUser(nobody), os.Chown(pg.dir, nobody, nobody)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(pg.dir))
	}
	return pg, nil
}

// start runs statements on the primary, and then copies it to the standbys.
func (pg *postgres) start(ctx context.Context, statements ...string) error {
	if _, err := pg.run(ctx, "initdb", "--auth=scram-sha-256", "--pwfile=password", "--username=postgres", "n0"); err != nil {
		return err
	}
	if err := pg.serve("n0", "--listen_addresses=127.0.0.1", "--unix_socket_directories="); err != nil {
		return err
	}
	if err := pg.await(ctx, "SELECT true"); err != nil {
		return err
	}
	statements = append(statements, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (n1, n2)'", "SELECT pg_reload_conf()")
	for _, s := range statements {
		if _, err := pg.sql(ctx, s); err != nil {
			return err
		}
	}
	for _, name := range []string{"n1", "n2"} {
		if _, err := pg.run(ctx, "pg_basebackup", "--pgdata", name, "--write-recovery-conf", "--checkpoint=fast"); err != nil {
			return err
		}
		if err := pg.serve(name, "--listen_addresses=", "--unix_socket_directories=."); err != nil {
			return err
		}
	}
	return pg.await(ctx, "SELECT count(*) = 2 FROM pg_stat_replication WHERE sync_state = 'quorum'")
}

func (pg *postgres) serve(name string, settings ...string) error {
	server := pg.command(context.Background(), "postgres", append([]string{"-D", name, "--cluster_name=" + name,
		"--max_connections=200", "--shared_buffers=512MB", "--max_wal_size=8GB", "--log_min_messages=fatal"}, settings...)...)
	server.Stderr = os.Stderr
	err := server.Start()
	if err == nil {
		pg.servers = append(pg.servers, server)
	}
	return err
}

// await repeats a query until it is true.
func (pg *postgres) await(ctx context.Context, query string) error {
	for {
		answer, failed := pg.sql(ctx, query)
		if answer == "t" {
			return nil
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %q: %w", query, errors.Join(err, failed))
		}
	}
}

func (pg *postgres) sql(ctx context.Context, statement string) (string, error) {
	return pg.run(ctx, "psql", "-XAtc", statement)
}

func (pg *postgres) run(ctx context.Context, program string, args ...string) (string, error) {
	out, err := pg.command(ctx, program, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (pg *postgres) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, filepath.Join(pg.programs, program), args...)
	c.Dir, c.SysProcAttr = pg.dir, pg.user
	c.Env = []string{"PGHOST=127.0.0.1", "PGPORT=" + pg.port, "PGUSER=postgres", "PGPASSWORD=" + pg.password}
	return c
}

// stop ends the servers at once, the primary last, and removes their data.
func (pg *postgres) stop() {
	for _, server := range slices.Backward(pg.servers) {
		server.Process.Signal(syscall.SIGQUIT)
		server.Wait()
	}
	os.RemoveAll(pg.dir)
}
