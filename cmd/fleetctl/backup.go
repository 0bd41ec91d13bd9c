package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/oserror"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// selectionFlags adds the flags that select groups.
func selectionFlags(cmd *cobra.Command, to *view.Selection) {
	cmd.Flags().StringArrayVar(&to.Names, "group", nil, "only this group; can be repeated")
	cmd.Flags().StringVar(&to.Prefix, "prefix", "", "only groups whose names start with this prefix")
	cmd.Flags().StringVar(&to.Type, "type", "", "only groups of this type")
}

// long runs a request that may take as long as it needs, unless --timeout is given.
func (a *app) long(cmd *cobra.Command, do func(context.Context, *httpapi.Client) error) error {
	if cmd.Flags().Changed("timeout") {
		return a.request(cmd.Context(), do)
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	return do(cmd.Context(), c)
}

// allowLargeState gives requests the time to move a state of any size, unless --timeout is given. The node ends a move that stalls.
func (a *app) allowLargeState(cmd *cobra.Command) {
	if !cmd.Flags().Changed("timeout") {
		a.timeout = 24 * time.Hour
	}
}

// showing runs do, and shows a line about its progress at intervals.
func (a *app) showing(line func() string, do func() error) error {
	if !a.errTerminal {
		return do()
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	defer func() { close(stop); <-stopped }()
	go func() {
		defer close(stopped)
		defer a.progress("")
		next := time.NewTicker(a.poll)
		defer next.Stop()
		for {
			select {
			case <-next.C:
				a.progress(line())
			case <-stop:
				return
			}
		}
	}()
	return do()
}

// counting counts the bytes that pass.
type counting struct {
	io.Writer
	bytes atomic.Int64
}

func (c *counting) Write(b []byte) (int, error) {
	n, err := c.Writer.Write(b)
	c.bytes.Add(int64(n))
	return n, err
}

func newBackupCreate(a *app) *cobra.Command {
	var selected view.Selection
	var since, recipients string
	cmd := &cobra.Command{
		Use:   "create FILE|-",
		Short: "Back up the fleet to a new file, or to standard output",
		Long: "create saves the state of every group while the fleet keeps serving. The file appears only when the\n" +
			"backup has finished. If the node that fleetctl is connected to stops, no new file is written.\n\n" +
			"With --since, the backup is incremental: it contains only what has changed since an earlier backup.\n" +
			"Keep both files in one directory, because the new backup cannot be restored without the earlier one.\n\n" +
			"The exit code is 5 if the file was written but is incomplete. Either a group is missing, for example\n" +
			"because it has no quorum, or the backup is unconfirmed, which means that it may contain only part of\n" +
			"a message or transaction.\n\n" +
			"create waits if another backup is running. If a node restart disturbs the backup, create starts\n" +
			"over, and keeps the disturbed file until the next attempt replaces it." + s3Help,
		Example: "  fleetctl backup create monday.backup\n" +
			"  fleetctl backup create --since monday.backup tuesday.backup\n" +
			"  fleetctl backup create - | ssh backups 'cat > monday.backup'",
		Args: arguments("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, file := a.storage(cmd.Context()), args[0]
			base, err := readEarlier(in, since, cmd.Flags().Changed("recipients"))
			if err != nil {
				return err
			}
			var made view.Backup
			var listed []backup.Entry
			to := new(counting)
			receive := func(w io.Writer) error {
				to.Writer = w
				to.bytes.Store(0)
				line := func() string { return byteSize(to.bytes.Load()) + " have arrived" }
				return a.showing(line, func() error {
					return a.long(cmd, func(ctx context.Context, c *httpapi.Client) error {
						return base.backUp(ctx, c, selected, func(from io.Reader) error {
							head, entries, err := backup.ReadList(io.TeeReader(from, to)) // this also verifies it
							made, listed = base.describe(head, entries), entries
							if errors.Is(err, io.ErrUnexpectedEOF) {
								return failure("the connection to the node broke after "+byteSize(to.bytes.Load())+", so no backup was made",
									"repeat the command; if the node did not stop, check the timeouts of any proxy, and whether the backup's storage stalls", httpapi.KindUnavailable)
							}
							return backupError(err)
						})
					})
				})
			}
			if cmd.Flags().Changed("recipients") { // an empty variable in a script must not turn encryption off
				if receive, err = encrypting(recipients, receive); err != nil {
					return err
				}
			}
			told := a.errs
			if file == "-" {
				err = receive(a.out)
			} else {
				told = a.out
				var stored *view.Backup
				var size int64
				file = ""
				stored, err = backup.Repeat(func(accept func(view.Backup) error) error {
					path, err := in.write(args[0], file, func(w io.Writer) error {
						if err := receive(w); err != nil {
							return err
						}
						return accept(made)
					})
					if err == nil {
						file, size = path, to.bytes.Load()
					}
					return err
				})
				if stored != nil {
					if err != nil {
						fmt.Fprintln(a.errs, "warning: the backup was disturbed, and is kept because repeating it failed: "+quote.Line(err.Error()))
					}
					made, err = *stored, nil
					to.bytes.Store(size)
				}
			}
			if err != nil {
				return err
			}
			if made.Groups == 0 && !selected.All() {
				fmt.Fprintln(a.errs, "warning: the backup is empty, since no group is selected: compare the flags with fleetctl group ls")
			} else if len(selected.Names) > 0 {
				has := namesIn(listed)
				a.warnOfAbsent(selected.Names, func(name string) bool { return has[name] })
			}
			return a.reportBackup(told, file, &made, to.bytes.Load())
		},
	}
	selectionFlags(cmd, &selected)
	cmd.Flags().StringVar(&since, "since", "", "write only what has changed since this earlier backup")
	cmd.Flags().StringVar(&recipients, "recipients", "", "encrypt the backup for the age public keys in this file")
	return cmd
}

// namesIn returns the names of the groups that a list has, or has failed to read.
func namesIn(list []backup.Entry) map[string]bool {
	names := make(map[string]bool)
	for _, some := range list {
		for _, e := range some.Each() {
			names[e.Name] = names[e.Name] || e.Place != backup.Removed
		}
	}
	return names
}

// writeNew creates a file, but does not replace one.
func writeNew(path string, write func(io.Writer) error) error {
	if _, err := os.Lstat(path); err == nil {
		return usagef("give another name, or remove the file first", "%s exists", path)
	}
	return writeOver(path, write)
}

// writeOver creates a file, or replaces it once the new one is whole.
func writeOver(path string, write func(io.Writer) error) error {
	// The name is random: in a container, a process that was killed had the same id as this one.
	err := backup.WriteFile(fmt.Sprintf("%s.%d.tmp", path, rand.Uint32()), func(w io.Writer) (string, error) { return path, write(w) })
	if oserror.Is(err, syscall.ENOSPC, syscall.EDQUOT) {
		return usagef("make room, or write the backup to another volume", "%v", err)
	}
	if unusable := (*fs.PathError)(nil); errors.As(err, &unusable) {
		return usagef("give a file in a folder that exists and can be written", "%v", err)
	}
	return err
}

func (a *app) reportBackup(to io.Writer, file string, made *view.Backup, written int64) error {
	if a.json() && to == a.out {
		if err := a.printJSON(made); err != nil {
			return err
		}
	} else {
		text := fmt.Sprintf("backup %s has %s with %s", made.ID, plural(made.Groups, "group"), byteSize(made.Bytes))
		if file != "-" {
			text += ": " + quote.Line(file)
		}
		if made.Base != "" && made.Unchanged == 0 {
			text += fmt.Sprintf("\nit builds on backup %s: keep that too", made.Base)
		} else if made.Base != "" {
			text += fmt.Sprintf("\n%s did not change since backup %s: keep it too", plural(made.Unchanged, "group"), made.Base)
		}
		if made.Base != "" {
			text += "\nabout " + byteSize(written) + " were written"
		}
		fmt.Fprintln(to, text)
	}
	var names, flaws []string
	for _, m := range made.Missing {
		names = append(names, fmt.Sprintf("%s (%s)", m.Group, m.Error))
	}
	if len(names) > 0 {
		flaws = append(flaws, fmt.Sprintf("the state of %s is missing: %s", plural(len(names), "group"), firstOf(names, 10)))
	}
	if len(made.Unconfirmed) > 0 {
		flaws = append(flaws, unconfirmed(made.Unconfirmed))
	}
	if flaws == nil {
		return nil
	}
	return failure(strings.Join(flaws, "; "), "see fleetctl doctor, then make another backup", httpapi.KindUnhealthy)
}

func unconfirmed(reasons []string) string {
	return "the backup is unconfirmed: " + strings.Join(reasons, "; ")
}

func (a *app) warnIfUnconfirmed(reasons []string) {
	if len(reasons) > 0 {
		fmt.Fprintln(a.errs, "warning: "+quote.Line(unconfirmed(reasons)))
	}
}

// backupError says in the exit code that a backup is damaged.
func backupError(err error) error {
	switch {
	case errors.Is(err, backup.ErrDamaged):
		return httpapi.NewError(httpapi.KindUnhealthy, "use another backup, or restore what is intact with --partial", err)
	case errors.Is(err, backup.ErrEncrypted):
		return httpapi.NewError(httpapi.KindInvalid, "give the file with its private key: --identity FILE", err)
	case errors.Is(err, backup.ErrNotBackup), errors.Is(err, backup.ErrNoBase):
		return httpapi.NewError(httpapi.KindInvalid, "", err)
	}
	return err
}

func byteSize(n int64) string {
	units := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	v := float64(n)
	for len(units) > 1 && v >= 1024 {
		v, units = v/1024, units[1:]
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") + " " + units[0]
}
