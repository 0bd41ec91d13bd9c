package main

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // for --zone on a machine without zone files

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// importFlags has those of import.
type importFlags struct {
	dataimport.Options
	mode, zone, decimal, separator string
	unit                           string
	columns                        []string
	dryRun, restart, yes           bool
	ignoreUnused, keepChanges      bool
	ignoreVersions                 bool
}

func newImport(a *app) *cobra.Command {
	var f importFlags
	cmd := &cobra.Command{
		Use:   "import [TABLE] PATH",
		Short: "Write CSV, JSON Lines or an export into tables and states",
		Long: "import writes the rows of a file into a table, as fleetctl sql names it. The file is CSV with a heading,\n" +
			"the text format of PostgreSQL's COPY with a heading, JSON Lines or SQLite, and - stands for standard input.\n" +
			"Without a TABLE, PATH is an export, and all its tables and states are imported. Objects are created as needed.\n\n" +
			"The mode insert fails at a row whose key is taken by a different row. The mode replace overwrites that\n" +
			"row. The mode update changes only the given columns of rows that exist.\n\n" +
			"An import is not atomic. If it is interrupted, run the same command with the same file and cache\n" +
			"directory within 23 hours: it continues, and applies no row twice. It stops if rows that it has imported\n" +
			"are gone or were undone, for example by a rewind or a restore.\n" +
			"It bypasses your program's checks, so your token needs the role \"edit\" or \"all\".",
		Example: "  fleetctl import channel_posts posts.csv --object-column channel --object-prefix channel/ --dry-run\n" +
			"  fleetctl import shop.sqlite",
		Args: arguments("PATH", "[PATH]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.parse(); err != nil {
				return err
			}
			return a.importFiles(cmd.Context(), &f, args[:len(args)-1], args[len(args)-1])
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.mode, "mode", string(relation.Insert), "insert, replace or update")
	flags.StringVar(&f.ObjectColumn, "object-column", "", "column of the file that names the object of each row (default object)")
	flags.StringVar(&f.ObjectPrefix, "object-prefix", "", "text to put before the value of that column, such as channel/")
	flags.StringVar(&f.Object, "object", "", "put all rows into this object")
	flags.StringArrayVar(&f.columns, "column", nil, "FROM=TO reads a column of the file into one of another name, and FROM= leaves it out; can be repeated")
	flags.BoolVar(&f.ignoreUnused, "ignore-unused-columns", false, "allow --column to name a column that the file does not have")
	flags.BoolVar(&f.ignoreVersions, "ignore-versions", false, "import the values of an export as they are, even if they lack a migration")
	flags.StringVar((*string)(&f.Format), "format", "",
		"csv, json, or text for the text format of PostgreSQL's COPY; needed only if the file is ambiguous")
	flags.IntVar(&f.SkipLines, "skip-lines", 0, "leave out this many lines at the beginning of the file")
	flags.StringVar(&f.zone, "zone", "", "zone of times that have none, such as UTC or Europe/Berlin")
	flags.StringVar(&f.decimal, "decimal", "", "decimal mark of numbers: . or ,")
	flags.StringVar(&f.unit, "duration-unit", "",
		"unit of durations that are plain numbers, also inside JSON: ns, us, ms, s, m or h")
	flags.StringVar(&f.separator, "separator", "", "separator of CSV, if it is not a comma, a semicolon, a tab or |")
	flags.BoolVar(&f.RawText, "raw-text", false, "keep text that is not UTF-8 as it is, instead of failing")
	flags.BoolVar(&f.dryRun, "dry-run", false,
		"check the format, the types and the unique global keys of the whole file, and change nothing")
	flags.BoolVar(&f.restart, "restart", false, "begin at the first row, even if an import of this file was interrupted")
	flags.BoolVar(&f.keepChanges, "keep-changes", false, "continue an interrupted import even if rows that it has imported are gone or were undone")
	yesFlag(cmd, &f.yes)
	return cmd
}

// strayEnd matches a prefix with a space after its last mark, as in "channel/ ". One such as "room " is meant to end with a space.
var strayEnd = regexp.MustCompile(`(^|[^\pL\pN])\s$`)

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "m": time.Minute, "h": time.Hour,
}

func (f *importFlags) parse() (err error) {
	switch {
	case !slices.Contains([]relation.Mode{relation.Insert, relation.Replace, relation.Update}, relation.Mode(f.mode)):
		return usagef("use insert, replace or update", "--mode is %q", f.mode)
	case f.Object != "" && f.ObjectColumn+f.ObjectPrefix != "":
		return usagef("give one or the other", "--object excludes --object-column and --object-prefix")
	case f.restart && f.keepChanges:
		return usagef("give one or the other", "--restart excludes --keep-changes")
	case strayEnd.MatchString(f.ObjectPrefix):
		return usagef("remove the space", "--object-prefix is %q", f.ObjectPrefix)
	case !slices.Contains([]dataimport.Format{"", dataimport.CSV, dataimport.CopyText, dataimport.JSONLines}, f.Format):
		return usagef("use csv or text, or json for JSON Lines; SQLite needs no --format", "--format is %q", f.Format)
	case f.unit != "" && durationUnits[f.unit] == 0:
		return usagef("use ns, us, ms, s, m or h", "--duration-unit is %q", f.unit)
	case f.SkipLines < 0:
		return usagef("give a number of lines", "--skip-lines is %d", f.SkipLines)
	case f.Format == dataimport.CopyText && f.separator == `\`:
		return usagef("use another separator", "a backslash begins an escape in the text format")
	case f.decimal != "" && f.decimal != "." && f.decimal != ",":
		return usagef("use . or ,", "--decimal is %q", f.decimal)
	case len(f.separator) > 1 || strings.ContainsAny(f.separator, "\" \r\n") || f.separator > "~":
		return usagef("use one ASCII character other than a quote or a space", "--separator is %q", f.separator)
	}
	if err := ident.CheckName(f.Object, ident.MaxNameBytes); err != nil && f.Object != "" {
		return usagef("", "--object is %q: %v", f.Object, err)
	}
	f.Parser.Decimal, f.Separator = (f.decimal + "\x00")[0], (f.separator + "\x00")[0]
	f.Parser.Unit = durationUnits[f.unit]
	if f.zone != "" {
		if f.Parser.Zone, err = time.LoadLocation(f.zone); err != nil {
			return usagef("use a name such as UTC or America/New_York", "--zone is %q", f.zone)
		}
	}
	f.Columns = make(map[string]string)
	for _, pair := range f.columns {
		i := strings.LastIndexByte(pair, '=')
		if i < 0 {
			return usagef("use FROM=TO, or FROM= to leave the column out", "--column is %q", pair)
		}
		from, to := pair[:i], pair[i+1:]
		if earlier, given := f.Columns[from]; given && earlier != to {
			return usagef("give it once", "--column names %q twice", from)
		}
		f.Columns[from] = to
	}
	return nil
}

// identity names the notes of an import. Options that release 5 lacks count only if they read the file differently than it did, so that an import
// which it has begun can be continued.
func (f *importFlags) identity(fleet string, filesSum []byte, table []string) string {
	text := fmt.Appendf(nil, "%q %x %q %q %q", fleet, filesSum, table, f.columns,
		[]string{f.mode, f.Object, f.ObjectColumn, f.ObjectPrefix, f.zone, f.decimal, f.separator})
	if f.Format == dataimport.CopyText {
		text = append(text, f.Format...)
	}
	if f.Parser.Unit > time.Nanosecond {
		text = fmt.Appendf(text, " unit %s", f.unit)
	}
	if f.SkipLines > 0 {
		text = fmt.Appendf(text, " skip %d", f.SkipLines)
	}
	sum := sha256.Sum256(text)
	return fmt.Sprintf("import-%x", sum[:16])
}
