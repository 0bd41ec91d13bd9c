package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/dataimport"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

const editHelp = "\n\nAn edit bypasses your program's checks, so your token needs the role \"edit\" or \"all\"."

func rowArguments(cmd *cobra.Command, args []string) error {
	return arguments("TABLE", "OBJECT")(cmd, args[:min(len(args), 2)])
}

func newRowGet(a *app) *cobra.Command {
	var o sqlview.Options
	cmd := &cobra.Command{
		Use:   "get TABLE OBJECT [COLUMN=VALUE...]",
		Short: "Print one row or one state as JSON, in the form that put takes",
		Long: "get prints the row of an object that has the given values, or the object's state. TABLE is named as in\n" +
			"fleetctl sql. The member _version lets put check that the row has not changed since.",
		Example: "  fleetctl row get channel_posts channel/7 id=41\n  fleetctl row get wallet wallet/ann",
		Args:    rowArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, row, err := a.findRow(cmd, args, findTable, o)
			if err != nil {
				return err
			}
			_, err = a.out.Write(quote.JSON(rowAsJSON(t, row, true)))
			return err
		},
	}
	rawValuesFlag(cmd, &o.Raw)
	return cmd
}

func newRowPut(a *app) *cobra.Command {
	var mode string
	var yes bool
	cmd := &cobra.Command{
		Use:   "put TABLE [JSON]",
		Short: "Store one row or one state",
		Long: "put stores a row as get prints it. Without JSON, it reads standard input. If the row has the member\n" +
			"_version, put fails if the stored row has changed since get. The modes are those of import." + editHelp,
		Example: "  fleetctl row get channel_posts channel/7 id=41 > post.json\n  fleetctl row put channel_posts -y < post.json\n" +
			"  fleetctl row put wallet --mode update '{\"object\": \"wallet/ann\", \"cents\": 500}'",
		Args: arguments("TABLE", "[JSON]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := (&importFlags{mode: mode}).parse(); err != nil {
				return err
			}
			schema, err := a.schema(cmd.Context())
			if err != nil {
				return err
			}
			t, err := findWritable(sqlview.Tables(schema.Tables, sqlview.Options{}), args[0])
			if err != nil {
				return err
			}
			row, err := a.givenRow(t, args[1:])
			if err != nil {
				return err
			}
			var lacking []string
			for i := range row.Cells {
				if sqlview.Lacks(t, row.Cells, i) && mode != string(relation.Update) {
					lacking = append(lacking, t.Columns[i].Name)
				}
			}
			if lacking != nil && mode == string(relation.Replace) {
				return usagef("give all columns, or change only some with --mode update", "the row lacks %s, which would be reset", firstOf(lacking, 10))
			}
			return a.editRow(cmd.Context(), t, relation.Mode(mode), row, yes)
		},
	}
	cmd.Flags().StringVar(&mode, "mode", string(relation.Replace), "insert, replace or update")
	yesFlag(cmd, &yes)
	return cmd
}

func newRowDelete(a *app) *cobra.Command {
	var version, save string
	var yes bool
	cmd := &cobra.Command{
		Use:   "delete TABLE OBJECT [COLUMN=VALUE...]",
		Short: "Delete one row, or reset one state",
		Long: "delete removes the row that get would print. For a state, it gives the object the state of a new one,\n" +
			"and keeps its rows and timers. To remove the whole object, use fleetctl group rm." + editHelp,
		Example: "  fleetctl row delete channel_posts channel/7 id=41",
		Args:    rowArguments,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, row, err := a.findRow(cmd, args, findWritable, sqlview.Options{})
			if err != nil {
				return err
			}
			row.Version = cmp.Or(version, row.Version)
			text := quote.JSON(rowAsJSON(t, row, false))
			fmt.Fprintf(a.errs, "%s", text)
			if save != "" {
				if err := saveRow(save, text); err != nil {
					return err
				}
			}
			return a.editRow(cmd.Context(), t, relation.Delete, row, yes)
		},
	}
	cmd.Flags().StringVar(&version, "if-version", "", "fail unless the row still has this _version")
	cmd.Flags().StringVar(&save, "save", "", "first write the row to this new `file`, in the form that put takes")
	yesFlag(cmd, &yes)
	return cmd
}

// saveRow never overwrites a file, which may have the only copy of another row. It accepts one with the same row, so that a command can be repeated.
func saveRow(path string, row []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		if saved, _ := os.ReadFile(path); bytes.Equal(saved, row) {
			return nil
		}
		return usagef("give --save the name of a new file", "%s exists already, so nothing was deleted", path)
	}
	if err == nil {
		_, err = file.Write(row)
		err = errors.Join(err, file.Sync(), file.Close())
	}
	if err != nil {
		return fmt.Errorf("the row cannot be saved, so nothing was deleted: %w", err)
	}
	return nil
}

// givenRow reads the row in an argument, or else on standard input.
func (a *app) givenRow(t *relation.Table, args []string) (_ *dataimport.Row, err error) {
	text := []byte(strings.Join(args, ""))
	if len(args) == 0 || args[0] == "-" {
		if text, err = textfile.ReadAll(a.in, "standard input", tabular.MaxRecordBytes); err != nil {
			return nil, usagef("give the row as JSON", "%v", err)
		}
	}
	asPrinted := dataimport.Options{Parser: tabular.Parser{Unit: time.Nanosecond}}
	for row, err := range dataimport.JSON(text, t, asPrinted) {
		if p, is := errors.AsType[*dataimport.Problem](err); is {
			cause, _, _ := strings.Cut(p.Message, ": give ") // the flags of import
			return nil, usagef("write the row as fleetctl row get prints it", "%s%s", textIf(p.Column != "", p.Column+": "), cause)
		}
		return row, err
	}
	return nil, errors.New("there is no row")
}

// findRow returns the only row that arguments select.
func (a *app) findRow(cmd *cobra.Command, args []string, find func([]relation.Table, string) (*relation.Table, error), o sqlview.Options) (t *relation.Table, found *dataimport.Row, err error) {
	schema, err := a.schema(cmd.Context())
	if err == nil {
		t, err = find(sqlview.Tables(schema.Tables, o), args[0])
	}
	if err != nil {
		return nil, nil, err
	}
	part, wanted, err := selectRow(t, args[1], args[2:])
	if err != nil {
		return nil, nil, err
	}
	part.Table = *relation.Find(schema.Tables, t.Name) // a version is made from the cells as the nodes have them
	err = a.long(cmd, func(ctx context.Context, c *httpapi.Client) error {
		for b, err := range (reported{c, a}).Scan(ctx, relation.Scan{Parts: []relation.Part{part}}) {
			if err == nil {
				err = eachRow(b, &part.Table, func(row []relation.Value) error { return keepIfWanted(&found, t, row, wanted) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && found == nil {
		err = failure(fmt.Sprintf("%s has no such row in %s", args[1], t.Name), "", httpapi.KindNotFound)
	}
	return t, found, err
}

// selectRow returns the part that has a row, and the cells that it must have, by column.
func selectRow(t *relation.Table, object string, conditions []string) (part relation.Part, wanted map[int]relation.Value, err error) {
	part, wanted = relation.Part{Table: *t, Objects: relation.Objects{Names: []string{object}}}, make(map[int]relation.Value)
	parser := tabular.Parser{Zone: time.UTC, Decimal: '.', Unit: time.Nanosecond} // as fleetctl sql prints values
	for _, pair := range conditions {
		name, text, isPair := strings.Cut(pair, "=")
		i := dataimport.Column(t, name)
		if !isPair || i < 0 {
			names, _ := columnNames(t)
			return part, nil, usagef("write COLUMN=VALUE with one of "+firstOf(names[1:], 20), "%q is no condition for %s", pair, t.Name)
		}
		cell, err := sqlview.Store(t, i, &parser, func(t relation.Type) (relation.Value, error) { return parser.Text(t, []byte(text)) })
		if err != nil {
			return part, nil, usagef("", "%s: %v", name, err)
		}
		wanted[i] = sqlview.Value(t, i, cell)
	}
	for _, field := range t.Key {
		v, given := wanted[slices.IndexFunc(t.Columns, func(c relation.Column) bool { return c.Field == field })]
		if !given {
			break
		}
		part.Key.Equal = append(part.Key.Equal, v)
	}
	return part, wanted, nil
}

func keepIfWanted(found **dataimport.Row, t *relation.Table, row []relation.Value, wanted map[int]relation.Value) error {
	shown := sqlview.Row(t, row[1:], sqlview.Options{})
	for i, v := range wanted {
		if !bytes.Equal(v.Append(nil), shown[i].Append(nil)) {
			return nil
		}
	}
	if *found != nil {
		return usagef("add COLUMN=VALUE for each column of the key", "more than one row matches")
	}
	var cells []byte
	for _, v := range row[1:] {
		cells = v.Append(cells)
	}
	*found = &dataimport.Row{Object: string(row[0].Bytes), Version: relation.Version(cells)}
	(*found).Cells = slices.Repeat([]relation.Value{relation.Absent}, len(t.Columns)) // the promoted columns stay absent
	_, err := relation.ReadRow((*found).Cells[:len(row)-1], cells)
	return err
}

func rowAsJSON(t *relation.Table, row *dataimport.Row, withVersion bool) []byte {
	var b bytes.Buffer
	w := tabular.NewWriter(&b, tabular.JSONLines)
	names, types := columnNames(t)
	values := slices.Concat([]relation.Value{relation.TextOf(row.Object)}, sqlview.Row(t, row.Cells, sqlview.Options{Zoned: true, Exported: true}))
	if withVersion && t.Writable {
		names, types, values = append(names, dataimport.VersionField), append(types, relation.Text), append(values, relation.TextOf(row.Version))
	}
	w.Types = types
	_ = errors.Join(w.Begin(names), w.Row(values), w.End()) // a buffer does not fail
	return b.Bytes()
}

func (a *app) editRow(ctx context.Context, t *relation.Table, mode relation.Mode, row *dataimport.Row, yes bool) error {
	what := "a row of " + row.Object + " in " + t.Name
	if t.Kind == relation.States {
		what = "the state of " + row.Object
	}
	im := a.newImport(t, mode, func(yield func(*dataimport.Row, error) bool) { yield(row, nil) })
	crowded, err := a.warnOfHistory(ctx, im)
	if err != nil {
		return err
	}
	question := fmt.Sprintf("This will %s %s, without the checks of your program.", mode, what)
	if err := a.proceed(ctx, yes, true, question+historyLoss(crowded)); err != nil {
		return err
	}
	p := dataimport.Progress{ID: rand.Text()}
	err = a.withDuplicates(ctx, im, &p, im.Run(ctx, &p, func() error { return nil }))
	if problems, is := errors.AsType[dataimport.Problems](err); is && !problems.Final() {
		return failure(problems[0].Message, "check with fleetctl row get whether the edit was applied", httpapi.KindUnknownOutcome)
	} else if is {
		return failure(what+": "+textIf(problems[0].Column != "", problems[0].Column+": ")+problems[0].Message, "", httpapi.KindRefused)
	} else if err != nil {
		return err
	}
	if p.Unchanged > 0 {
		return a.say(map[string]any{"changed": false}, "%s needed no change", what)
	}
	if mode == relation.Delete {
		return a.say(map[string]any{"changed": true}, "%s was deleted", what)
	}
	return a.say(map[string]any{"changed": true}, "%s was stored", what)
}
