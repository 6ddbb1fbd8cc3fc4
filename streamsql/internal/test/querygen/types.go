package querygen

// kind is a SQL type. Its letter names its column in every table, and its placeholder in [forms].
type kind rune

const (
	boolean     kind = 'b'
	integer     kind = 'i'
	bigint      kind = 'l'
	double      kind = 'f'
	numeric     kind = 'n'
	text        kind = 's'
	date        kind = 'd'
	timestamp   kind = 't'
	timestampTZ kind = 'z'
	interval    kind = 'v'
	jsonb       kind = 'j'
)

var kinds = []kind{boolean, integer, bigint, double, numeric, text, date, timestamp, timestampTZ, interval, jsonb}

var types = map[kind]struct {
	name     string
	values   []string // few, so that rows collide; some are equal but written differently
	implicit []kind   // the types that are implicitly cast to this one
}{
	boolean: {"boolean", []string{"true", "false"}, nil},
	integer: {"int", []string{"0", "1", "2", "3", "-2"}, nil},
	bigint:  {"bigint", []string{"0", "1", "2", "-2", "5000000000"}, []kind{integer}},
	double:  {"double precision", []string{"0", "-0.0", "1", "2.5", "-2", "0.25"}, []kind{integer, bigint, numeric}},
	numeric: {"numeric", []string{"0", "1", "1.00", "2.5", "-2.0", "19.995"}, []kind{integer, bigint}},
	text:    {"text", []string{"", "a", "ab", "B a,b", ` é'"%`, `\N`}, nil},
	date:    {"date", []string{"2024-02-29", "2024-12-30", "1969-12-31", "2025-01-31"}, nil},
	timestamp: {
		"timestamp", []string{"2024-02-29T00:00:00", "2024-12-30T13:04:05.678901", "1969-12-31T23:59:59.5", "2025-01-31T00:00:00"}, []kind{date},
	},
	timestampTZ: {
		"timestamptz", []string{"2024-02-29T00:00:00Z", "2024-02-29T02:00:00+02:00", "2024-12-30T13:04:05.678901Z", "1969-12-31T23:59:59.5Z"},
		[]kind{date, timestamp},
	},
	interval: {"interval", []string{"1 day", "24:00:00", "00:00:01.5", "-02:30:00", "3 days 04:00:00"}, nil},
	jsonb:    {"jsonb", []string{`{"a":1,"ab":"x"}`, `{"a":{"a":"b"},"ab":null}`, `[1.50,"a",[true]]`, `{}`}, nil},
}
