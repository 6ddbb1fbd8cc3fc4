package database

import "github.com/weirstream/weir/streamsql/internal/value"

const (
	timestamp   = "timestamp without time zone"
	timestampTZ = "timestamp with time zone"
)

// writableTo lists the types of the columns that can receive a kind, with its own first. Text fits all. The sink rejects a number that a
// column would change.
var writableTo = map[value.Kind][]string{
	value.Bool:        {"boolean"},
	value.Int:         {"integer", "smallint", "bigint", "numeric"},
	value.BigInt:      {"bigint", "smallint", "integer", "numeric"},
	value.Double:      {"double precision", "real", "numeric"},
	value.Numeric:     {"numeric", "smallint", "integer", "bigint"},
	value.Date:        {"date"},
	value.Timestamp:   {timestamp},
	value.TimestampTZ: {timestampTZ},
	value.Interval:    {"interval"},
	value.JSONB:       {"jsonb", "json"},
}

// readableFrom lists the types of the columns of which a kind can hold every value. Text and jsonb can for all.
var readableFrom = map[value.Kind][]string{
	value.Bool:        {"boolean"},
	value.Int:         {"integer", "smallint"},
	value.BigInt:      {"bigint", "smallint", "integer"},
	value.Double:      {"double precision", "real", "smallint", "integer"},
	value.Numeric:     {"numeric", "smallint", "integer", "bigint", "double precision", "real"},
	value.Date:        {"date"},
	value.Timestamp:   {timestamp},
	value.TimestampTZ: {timestampTZ},
	value.Interval:    {"interval"},
}
