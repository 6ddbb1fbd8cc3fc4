// Package avrohooks lets SQL tables read the simple fields of Avro records directly, and leave the others to registry.AsJSON.
package avrohooks

// A Kind is a type whose encoding a reader can interpret itself.
type Kind int

// The kinds of fields.
const (
	Other Kind = iota
	Int
	Long
	String
	Millis // a timestamp
	Micros // a timestamp
)

// A Field is a field of a writer's record.
type Field struct {
	Name string
	Kind Kind
	Null int // the index of null, if the type is a union of that and Kind; otherwise -1

	// JSON converts the field at the start of src, whatever its kind.
	JSON func(src []byte) (json, rest []byte, err error)
}

// A Source is the serde that registry.AsJSON returns.
type Source interface {
	// OnRecord sets a function that learns of each loaded schema of an Avro record, with the prefix of its values. It must be set before
	// the serde is used, and is called concurrently.
	OnRecord(func(prefix string, fields []Field))
	// OnLatest sets a function that Prepare calls with the field names of the subject's latest schema, in any format, if that lists
	// them. Unless inside is empty, they are those of the record in that field. Prepare fails if the function does. Older Avro records
	// then also get the defaults and the new names of that schema's fields.
	OnLatest(inside string, check func(names []string) error)
}
