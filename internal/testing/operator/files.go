package operator

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// A record is a row of a file, as text by column.
type record map[string]string

func recordOf(name string, e entry) record {
	return record{"object": name, "id": fmt.Sprint(e.ID), "amount": fmt.Sprint(e.Amount), "text": e.Text, "entered": stamp(e.Entered)}
}

func (r *run) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	r.must(err)
	return n
}

// overlay returns a row with the columns that a record has.
func (r *run) overlay(old row, rec record) row {
	if text, has := rec["amount"]; has {
		old.Amount = r.number(text)
	}
	if text, has := rec["text"]; has {
		old.Text = rowOf(entry{Text: text}).Text
	}
	if text, has := rec["entered"]; has {
		old.Entered = r.parseTime(text).UnixNano()
	}
	return old
}

func (r *run) parseTime(text string) time.Time {
	for _, layout := range []string{time.DateTime, time.DateTime + "Z07:00", time.DateTime + "Z07", time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t
		}
	}
	r.t.Fatalf("%q is no time", text)
	return time.Time{}
}

// worldOf returns the data in some tables. It fails if they have anything twice.
func (r *run) worldOf(tables map[string][]record) world {
	w, seen := make(world), make(map[string]bool)
	for table, records := range tables {
		for _, rec := range records {
			name := rec["object"]
			key := fmt.Sprint(table, " ", name, " ", rec["id"], rec["item_number"])
			if seen[key] {
				r.t.Fatalf("the output has %s twice", key)
			}
			seen[key] = true
			o, exists := w[name]
			if !exists {
				o = o.clone()
			}
			switch strings.TrimPrefix(table, typeOf(name)) {
			case "":
				o.State = state{r.number(rec["cents"]), r.number(rec["quota"])}
			case "_entries":
				o.Rows[uint64(r.number(rec["id"]))] = r.overlay(row{}, rec)
			case "_receipts":
				o.Receipts++
			default:
				r.t.Fatalf("the table %s has %s", table, name)
			}
			w[name] = o
		}
	}
	return w
}

func (r *run) writeFile(suffix, text string) string {
	path := r.newPath(suffix)
	r.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// encode returns records as csv or jsonl.
func (r *run) encode(format string, records []record) string {
	var b bytes.Buffer
	if format == "jsonl" {
		for _, rec := range records {
			members := make(map[string]json.RawMessage)
			for column, text := range rec {
				members[column], _ = json.Marshal(text) // a string cannot fail
				if column != "object" && column != "text" && column != "entered" && column != "_version" {
					members[column] = json.RawMessage(text)
				}
			}
			r.must(json.NewEncoder(&b).Encode(members))
		}
		return b.String()
	}
	lines := [][]string{keysOf(records[0])}
	for _, rec := range records {
		var line []string
		for _, column := range lines[0] {
			line = append(line, rec[column])
		}
		lines = append(lines, line)
	}
	r.must(csv.NewWriter(&b).WriteAll(lines))
	return b.String()
}

// decode reads csv, or else JSON Lines.
func (r *run) decode(format, text string) (records []record) {
	if format == "csv" {
		lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
		r.must(err)
		for _, line := range lines[min(1, len(lines)):] {
			rec := make(record)
			for i, column := range lines[0] {
				rec[column] = line[i]
			}
			records = append(records, rec)
		}
		return records
	}
	for line := range strings.Lines(text) {
		var members map[string]json.RawMessage
		r.must(json.Unmarshal([]byte(line), &members))
		rec := make(record)
		for column, value := range members {
			text := string(value)
			if value[0] == '"' {
				r.must(json.Unmarshal(value, &text))
			}
			rec[column] = text
		}
		records = append(records, rec)
	}
	return records
}

// readExport returns the records of an export, by table.
func (r *run) readExport(format, path string) map[string][]record {
	tables := make(map[string][]record)
	for _, typeName := range typeNames {
		for _, table := range []string{typeName, typeName + "_entries", typeName + "_receipts"} {
			if format == "sqlite" {
				tables[table] = r.readSQLite(path, table)
				continue
			}
			text, err := os.ReadFile(filepath.Join(path, table+"."+format))
			r.must(err)
			tables[table] = r.decode(format, string(text))
		}
	}
	return tables
}

func (r *run) readSQLite(path, table string) (records []record) {
	db, err := sqlite3.OpenFlags(path, sqlite3.OPEN_READONLY)
	r.must(err)
	defer db.Close()
	rows, _, err := db.Prepare("SELECT * FROM " + table)
	r.must(err)
	for rows.Step() {
		rec := make(record)
		for i := range rows.ColumnCount() {
			rec[rows.ColumnName(i)] = rows.ColumnText(i)
		}
		records = append(records, rec)
	}
	r.must(errors.Join(rows.Err(), rows.Close()))
	return records
}
