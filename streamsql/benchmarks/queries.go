package main

import (
	"embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

//go:embed queries flink
var files embed.FS

// plainJoin is the suffix of a query whose as-of join is replaced by the original's join, which stores both sides.
const plainJoin = "-join"

// A query is a file in the directory queries. It computes the same results as its namesake in package nexmark.
type query struct {
	name      string
	upsertKey string // the columns of an updating result's record key
	// layout maps a row to the binary key and value of nexmark.Expected. It lists columns, with | after those of the key.
	// * is all columns, + those that the key lacks, 0 a zero, _ an empty text, and =name a text without its length.
	layout string
}

var queries = []query{
	{"q0", "", "auction | *"},
	{"q1", "", "auction | *"},
	{"q2", "", "auction | +"},
	{"q3", "", "id | =seller"},
	{"q4", "category", "category | +"},
	{"q5", "", "window_start | +"},
	{"q7", "", "window_start | +"},
	{"q8", "", "id | +"},
	{"q9", "id", "id | *"},
	{"q10", "", "auction | +"},
	{"q11", "", "bidder last_bid window_start | +"},
	{"q13", "", "auction | auction bidder price date_time 0 label _ _ _"},
	{"q14", "", "auction | * _ _"},
	{"q15", "", "window_start | +"},
	{"q16", "", "window_start channel | +"},
	{"q17", "auction, window_start", "auction window_start | +"},
	{"q18", "bidder, auction", "bidder auction | *"},
	{"q19", "auction, place", "auction place | +"},
	{"q20", "", "id | *"},
	{"q21", "", "auction | auction bidder price 0 0 channel channel_id _ _"},
	{"q22", "", "auction | auction bidder price 0 0 channel dir1 dir2 dir3"},
	{"q23", "", "auction | +"},
	{"q4" + plainJoin, "category", "category | +"},
	{"q9" + plainJoin, "id", "id | *"},
	{"q20" + plainJoin, "", "id | *"},
}

// statefulRates sizes the backlogs of the queries with state. It has the approximate events per second of Flink with RocksDB on one core.
var statefulRates = map[string]float64{
	"q3": 260e3, "q4": 60e3, "q5": 90e3, "q7": 200e3, "q8": 60e3, "q9": 40e3, "q11": 65e3, "q13": 70e3, "q15": 250e3, "q16": 50e3,
	"q17": 350e3, "q18": 90e3, "q19": 80e3, "q20": 50e3,
}

func named(name string) query {
	return queries[slices.IndexFunc(queries, func(q query) bool { return q.name == name })]
}

func (q query) baseName() string { return strings.TrimSuffix(q.name, plainJoin) }

func (q query) text() string {
	text, err := files.ReadFile("queries/" + q.baseName() + ".sql")
	if err != nil {
		panic(err)
	}
	if q.name != q.baseName() {
		return strings.Replace(string(text), "auction_versions FOR SYSTEM_TIME AS OF b.date_time", "auction", 1)
	}
	return string(text)
}

type table struct{ name, topic, columns, options string }

const (
	eventTime      = "date_time timestamptz"
	watermark      = ", WATERMARK FOR date_time AS date_time - INTERVAL '4 seconds'"
	primaryKey     = ", PRIMARY KEY (id)"
	bidColumns     = "auction bigint, bidder bigint, price bigint, " + eventTime + ", extra text"
	auctionColumns = "id bigint, seller bigint, category bigint, initial_bid bigint, reserve bigint, " + eventTime +
		", expires timestamptz, item text, description text"
)

var tables = []table{
	{"person", "persons", "id bigint, " + eventTime + ", name text, email text, city text, state text" + watermark, ""},
	{"auction", "auctions", auctionColumns + watermark, ""},
	{"auction_versions", "auctions", auctionColumns + primaryKey + watermark, ", history = '1 day'"},
	{"side", "side", "id bigint, label text" + primaryKey, ""},
	{"bid", "bids", bidColumns + watermark, ""},
	{"offer", "offers", bidColumns + ", channel text, url text" + watermark, ""},
}

// tables returns the tables that the query reads.
func (q query) tables() []table {
	return slices.DeleteFunc(slices.Clone(tables), func(t table) bool {
		return !regexp.MustCompile(`(FROM |JOIN |FROM \w+\()` + t.name + `\b`).MatchString(q.text())
	})
}

// script returns the job for Weir. Its topics are id-out, and id-bids and so on.
func (q query) script(id string) string {
	script := fmt.Sprintf("SET application_name = '%s';\n", id)
	for _, t := range q.tables() {
		script += fmt.Sprintf("CREATE TABLE %s (%s) WITH (topic = '%s-%s'%s);\n", t.name, t.columns, id, t.topic, t.options)
	}
	return script + fmt.Sprintf("CREATE MATERIALIZED VIEW result WITH (topic = '%s-out') AS\n%s;\n", id, q.text())
}
