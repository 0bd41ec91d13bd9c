package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// progress shows a line that the next call replaces. An empty line removes it.
func (a *app) progress(line string) {
	if a.errTerminal {
		fmt.Fprint(a.errs, "\r\x1b[2K"+quote.Line(line))
	}
}

// output remembers the first error of writing, and returns it for all further writes. execute reports it, so only a command
// that repeats needs to check its writes.
type output struct {
	io.Writer
	err error
}

func (o *output) Write(b []byte) (n int, err error) {
	if o.err == nil {
		n, o.err = o.Writer.Write(b)
	}
	return n, o.err
}

// grid is a table that can be printed for people or for programs.
type grid struct {
	header []string
	rows   [][]string
	spare  bool // on a terminal, also leave out columns that are 0 in all rows
	// continued says that the rows before these are printed already. Then only a terminal gets the headings again, because the columns may
	// have another width there.
	continued bool
}

// withoutEmptyColumns returns the grid without the columns whose cells are all empty or, if it is spare, 0.
func (g *grid) withoutEmptyColumns() *grid {
	out := &grid{rows: make([][]string, len(g.rows))}
	told := func(cell string) bool { return cell != "" && (cell != "0" || !g.spare) }
	for i, h := range g.header {
		if len(g.rows) > 0 && !slices.ContainsFunc(g.rows, func(r []string) bool { return told(r[i]) }) {
			continue
		}
		out.header = append(out.header, h)
		for j, r := range g.rows {
			out.rows[j] = append(out.rows[j], r[i])
		}
	}
	return out
}

func (g *grid) add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = quote.Line(fmt.Sprint(c))
	}
	g.rows = append(g.rows, row)
}

// fit returns how wide each column may be in a table of the given width, and false if it does not fit. The widest columns give way first. None
// gets narrower than its longest word, so that names stay in one piece, or than what a sentence needs.
func (g *grid) fit(width int) ([]table.ColumnConfig, bool) {
	const sentence = 12
	out := make([]table.ColumnConfig, len(g.header))
	least := make([]int, len(g.header))
	total := 2*len(g.header) - 1 // the spaces around the columns
	for i, h := range g.header {
		for _, r := range g.rows {
			out[i].WidthMax = max(out[i].WidthMax, text.StringWidth(r[i]))
		}
		least[i] = min(sentence, out[i].WidthMax)
		out[i].WidthMax = max(out[i].WidthMax, text.StringWidth(h))
		for _, r := range append(g.rows, g.header) {
			for word := range strings.FieldsSeq(r[i]) {
				least[i] = max(least[i], text.StringWidth(word))
			}
		}
		out[i].Number, out[i].WidthMaxEnforcer = i+1, text.WrapSoft
		total += out[i].WidthMax
	}
	for ; total > width; total-- {
		widest := -1
		for i := range out {
			if out[i].WidthMax > least[i] && (widest < 0 || out[i].WidthMax > out[widest].WidthMax) {
				widest = i
			}
		}
		if widest < 0 {
			return out, false
		}
		out[widest].WidthMax--
	}
	return out, true
}

// printRecords prints each row as a block with a line for each cell that is not empty. That suits terminals that are too narrow for the table.
func (a *app) printRecords(g *grid) {
	name := 0
	for _, h := range g.header {
		name = max(name, len(h))
	}
	for i, r := range g.rows {
		if i > 0 {
			fmt.Fprintln(a.out)
		}
		for j, c := range r {
			if c != "" {
				fmt.Fprintf(a.out, " %-*s  %s\n", name, g.header[j], a.paint(c))
			}
		}
	}
}

// printGrid draws a table on a terminal, and separates columns by tabs elsewhere.
func (a *app) printGrid(g *grid) error {
	if a.outTerminal {
		g = g.withoutEmptyColumns()
		t := table.NewWriter()
		t.SetStyle(table.StyleLight)
		t.Style().Options = table.OptionsNoBordersAndSeparators
		t.Style().Format.Header = 0
		t.SuppressTrailingSpaces()
		if a.width > 0 {
			columns, ok := g.fit(a.width)
			if !ok && len(g.rows) > 0 && g.header[0] != "FACT" {
				a.printRecords(g)
				return nil
			}
			t.SetColumnConfigs(columns)
		}
		if !a.noHeaders {
			t.AppendHeader(cells(g.header, nil))
		}
		for _, r := range g.rows {
			row := cells(r, a.paint)
			if g.header[0] == "FACT" { // the name of a fact is not a state
				row[0] = r[0]
			}
			t.AppendRow(row)
		}
		_, err := fmt.Fprintln(a.out, t.Render())
		return err
	}
	var b strings.Builder
	if !a.noHeaders && !g.continued {
		b.WriteString(strings.Join(g.header, "\t") + "\n")
	}
	for _, r := range g.rows {
		b.WriteString(strings.Join(r, "\t") + "\n")
	}
	_, err := fmt.Fprint(a.out, b.String())
	return err
}

func cells(row []string, paint func(string) string) table.Row {
	out := make(table.Row, len(row))
	for i, c := range row {
		switch {
		case c == "":
			c = "-"
		case paint != nil:
			c = paint(c)
		}
		out[i] = c
	}
	return out
}

// tones has the colors of words that are alone in a cell.
var tones = map[string]string{
	"active": "32", "leader": "32", "ok": "32", "alive": "32", "balanced": "32", "even": "32",
	"joining": "33", "draining": "33", "learner": "33", "outgoing": "33", "suspect": "33",
	"moving": "33", "waiting": "33", "uneven": "33", "recovering": "33", "lossy": "33",
	"inactive": "90",
	"dead":     "31", "failed": "31", "unresponsive": "31", "no leader": "31",
	"paused": "31", "held": "31", "stuck": "31", "short": "31", "beware": "31", "broken": "31", "silent": "31",
}

func (a *app) paint(s string) string {
	tone, ok := tones[s]
	if !ok || a.env("NO_COLOR") != "" || a.env("TERM") == "dumb" {
		return s
	}
	return "\x1b[" + tone + "m" + s + "\x1b[0m"
}

func (a *app) printJSON(v any) error { return a.printIndented(v, "  ") }

// printIndented prints v as JSON. With an empty indent, it prints one line.
func (a *app) printIndented(v any, indent string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := a.out.Write(quote.JSON(b.Bytes()))
	return err
}

// printJSONPages prints a list like printJSON, but each page when it arrives. After an error the array has no end, so that no program takes it
// for the whole list.
func printJSONPages[T any](a *app, pages iter.Seq2[[]T, error]) error {
	const begin, end = "[", "\n]\n"
	before := begin
	for page, err := range pages {
		if err != nil {
			return err
		}
		if len(page) == 0 {
			continue
		}
		var b strings.Builder
		one := *a
		one.out = &b
		if err := one.printJSON(page); err != nil {
			return err
		}
		if _, err := fmt.Fprint(a.out, before, strings.TrimSuffix(strings.TrimPrefix(b.String(), begin), end)); err != nil {
			return err
		}
		before = ","
	}
	if before == begin {
		return a.printJSON([]T{})
	}
	_, err := fmt.Fprint(a.out, end)
	return err
}

// printSection prints a further table after an empty line. It prints nothing if the table has no rows.
func (a *app) printSection(g *grid) error {
	if len(g.rows) == 0 {
		return nil
	}
	fmt.Fprintln(a.out)
	return a.printGrid(g)
}
