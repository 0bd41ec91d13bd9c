package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/internal/admin/sqlquery"
	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

func newSQL(a *app) *cobra.Command {
	var from dataFlags
	var format tabular.Format // empty for a table
	var readAll bool
	cmd := &cobra.Command{
		Use:   "sql [QUERY]",
		Short: "Query the data of all objects, or of a backup, with SQL",
		Long: "sql runs a read-only query in SQLite's dialect. Without a QUERY, it opens a shell, or reads queries\n" +
			"from standard input. The query .tables lists the tables, and .columns TABLE describes one.\n\n" +
			"Each object is read at one moment, but different objects are read at different moments. A backup\n" +
			"shows all objects at the same moment. So does --as-of for types that keep history, and all queries of a\n" +
			"shell then use the same time.\n\n" +
			"--output also takes csv here, and json prints one object on each line.\n" +
			"Your token needs the role \"state\" or \"all\".",
		Example: "  fleetctl sql \"SELECT author, count(*) FROM channel_posts GROUP BY 1 ORDER BY 2 DESC LIMIT 10\"\n" +
			"  fleetctl sql --backup s3://backups/shop \"SELECT sum(cents) FROM wallet\"",
		Args: arguments("[QUERY]"),
		PersistentPreRunE: func(*cobra.Command, []string) error {
			switch a.output {
			case string(tabular.CSV):
				format = tabular.CSV
			case outputJSON, string(tabular.JSONLines):
				format = tabular.JSONLines
			case outputTable:
			default:
				return usagef("use table, csv or json", "--output is %q", a.output)
			}
			a.output = outputTable
			return a.checkFlags()
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return from.read(cmd, a, func(ctx context.Context, source relation.Source, tables []relation.Table) error {
				s := &sqlSession{a, format, sqlquery.Database{
					Source: source, Tables: tables, Partial: from.partial, ReadAll: readAll, ForFile: format != "", Raw: from.raw,
					Warn: func(message string) { a.warn("%s", message) },
				}}
				switch {
				case len(args) > 0:
					return s.run(ctx, args[0])
				case a.inTerminal:
					return s.shell(ctx)
				}
				return s.script(ctx)
			})
		},
	}
	from.add(cmd)
	cmd.Flags().BoolVar(&readAll, "read-all", false, "read all rows and columns, and check the conditions only here")
	return cmd
}

type sqlSession struct {
	*app
	format tabular.Format
	db     sqlquery.Database
}

const sqlHelp = "end a query with a semicolon, or type .tables, .columns TABLE or .quit"

// run runs queries, or a command that begins with a dot.
func (s *sqlSession) run(ctx context.Context, text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), ".") {
		return s.describe(strings.Fields(strings.TrimRight(text, "; \t\r\n")))
	}
	err := s.db.Run(ctx, text, s.newOutput())
	if bad, is := errors.AsType[*sqlquery.StatementError](err); is {
		remedy := ""
		if strings.HasPrefix(bad.Message, "no such table") || strings.HasPrefix(bad.Message, "no such column") {
			remedy = "the query .tables lists the tables with their columns"
		}
		return usagef(remedy, "%s", bad.Message)
	}
	return err
}

func (s *sqlSession) describe(words []string) error {
	var rows [][]string
	tables := sqlview.Tables(s.db.Tables, sqlview.Options{Raw: s.db.Raw})
	switch {
	case len(words) == 1 && words[0] == ".tables":
		rows = [][]string{{"table", "source", "columns"}}
		for _, t := range tables {
			names, _ := columnNames(&t)
			rows = append(rows, []string{t.Name, describeSource(&t), strings.Join(names, ", ")})
		}
	case len(words) == 2 && words[0] == ".columns":
		t, err := findTable(tables, words[1])
		if err != nil {
			return err
		}
		rows = [][]string{{"column", "type", "null", "key"}, {relation.ObjectColumn, string(relation.Text), "no", "yes"}}
		for _, c := range t.Columns {
			rows = append(rows, []string{c.Name, string(c.Type), yesNo(c.Null), yesNo(!c.Builtin && slices.Contains(t.Key, c.Field))})
		}
	default:
		return usagef(sqlHelp, "%s is not a command", strings.Join(words, " "))
	}
	out := s.newOutput()
	err := out.Begin(rows[0], nil)
	for _, texts := range rows[1:] {
		var row []relation.Value
		for _, text := range texts {
			row = append(row, relation.TextOf(text))
		}
		err = errors.Join(err, out.Row(row))
	}
	return errors.Join(err, out.End())
}

func (s *sqlSession) newOutput() sqlquery.Output {
	if s.format == "" {
		return &gridOutput{app: s.app}
	}
	w := tabular.NewWriter(s.out, s.format)
	if s.outTerminal {
		w = tabular.NewWriter(&escapedLines{app: s.app}, s.format)
	}
	w.NoHeading = s.noHeaders
	return fileOutput{w}
}

// fileOutput prints a result as CSV or JSON.
type fileOutput struct{ *tabular.Writer }

func (f fileOutput) Begin(names []string, types []relation.Type) error {
	f.Types = types
	return f.Writer.Begin(names)
}

// escapedLines keeps the control characters of users' text from a terminal. It takes text whose last line is complete.
type escapedLines struct {
	*app
	open string
}

func (e *escapedLines) Write(b []byte) (int, error) {
	e.progress("")
	lines := strings.Split(e.open+string(b), "\n")
	e.open = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if _, err := e.out.Write([]byte(quote.Line(line) + "\n")); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// gridOutput prints a result as a table, a page at a time.
type gridOutput struct {
	*app
	page  grid
	bytes int
}

func (g *gridOutput) Begin(names []string, _ []relation.Type) error {
	g.page = grid{}
	for _, name := range names {
		g.page.header = append(g.page.header, quote.Line(name))
	}
	return nil
}

func (g *gridOutput) Row(values []relation.Value) error {
	row := make([]string, len(values))
	for i, v := range values {
		switch row[i] = quote.Line(string(tabular.AppendText(nil, relation.Any, v))); {
		case v.Class == relation.NullClass:
			row[i] = "NULL"
		case row[i] == "" && g.outTerminal:
			row[i] = "''"
		}
		g.bytes += len(row[i])
	}
	if g.page.rows = append(g.page.rows, row); len(g.page.rows) < 1000 && g.bytes < 1<<20 {
		return nil
	}
	return g.End()
}

func (g *gridOutput) End() error {
	if g.page.continued && len(g.page.rows) == 0 {
		return nil
	}
	g.progress("")
	err := g.printGrid(&g.page)
	g.page.rows, g.page.continued, g.bytes = nil, true, 0
	return err
}
