package plan

import (
	"crypto/sha256"
	"fmt"
	"regexp"
)

// A DatabaseTable is the table in PostgreSQL that a table captures or a view writes. The zero value stands for none.
type DatabaseTable struct {
	Database     string // not its name on the server, but that of its environment variable
	Schema, Name string
}

// IsSet reports whether t is a table.
func (t DatabaseTable) IsSet() bool { return t.Database != "" }

// String returns the name with its schema, without quotes.
func (t DatabaseTable) String() string { return t.Schema + "." + t.Name }

var notInSinkName = regexp.MustCompile(`\W`)

// SinkName names the sink after its table. A view with another table then has a new sink, and a renamed view the same. It is stored.
func (t DatabaseTable) SinkName() string {
	const maxLength = 100
	name := t.Database + "." + notInSinkName.ReplaceAllString(t.Schema, "_") + "." + notInSinkName.ReplaceAllString(t.Name, "_")
	if len(name) <= maxLength && !notInSinkName.MatchString(t.Schema+t.Name) {
		return name
	}
	return fmt.Sprintf("%.80s-%.8x", name, sha256.Sum256([]byte(t.Schema+"\x00"+t.Name)))
}

// HasSink reports whether a topic or a database receives the view's rows.
func (v *View) HasSink() bool { return v.Topic != "" || v.Target.IsSet() }

// checkTargetKey rejects an updating view whose rows a database could not identify.
func (v *View) checkTargetKey() error {
	switch {
	case !v.Target.IsSet() || v.Delivery == Appended || len(v.Key) > 0:
		return nil
	case v.Key == nil:
		return v.At.Errorf("view %s updates its rows, so its table needs a key; select the GROUP BY or primary key columns, "+
			"or name the columns that identify a row: WITH (key = 'a, b')", v.Name)
	}
	return v.At.Errorf("view %s has a single row, but its table needs a key; also select 1 AS id, and add the option key = 'id'", v.Name)
}

// Disconnect makes views write topics instead of tables, and captures nothing. hasFiles says that files supply the source tables.
func (j *Job) Disconnect(hasFiles bool) error {
	if len(j.Captured) > 0 && !hasFiles {
		t := j.Captured[0]
		return t.At.Errorf("dev does not capture %s into its embedded broker, because that would take changes from the replication slot "+
			"of the deployed job; supply rows with --load %s=FILE.csv, or use --brokers and a database for testing", t.Captured, t.Topic)
	}
	j.Disconnected, j.Captured = true, nil
	return nil
}
