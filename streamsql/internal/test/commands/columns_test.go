package commands

import (
	"fmt"
	"testing"
)

const visits = `SET application_name = 'visits';
CREATE TABLE pages (id int PRIMARY KEY GENERATED ALWAYS AS (kafka_key()::int), url text) WITH (topic = 'pages', key_format = 'integer');
CREATE TABLE users (id uuid PRIMARY KEY GENERATED ALWAYS AS (kafka_key()), name text) WITH (topic = 'users');
CREATE TABLE visits (
  meta json, page int GENERATED ALWAYS AS ((meta->>'page')::int),
  ts timestamptz GENERATED ALWAYS AS (kafka_timestamp()), WATERMARK FOR ts AS ts
) WITH (topic = 'visits', late = 'late');
CREATE MATERIALIZED VIEW seen WITH (topic = 'seen') AS
  SELECT url, name, ts FROM visits JOIN pages FOR SYSTEM_TIME AS OF proctime() p ON p.id = page
  JOIN users FOR SYSTEM_TIME AS OF proctime() u ON u.id = meta->>'user';
`

func TestDevLoadsKeysAndTimestamps(t *testing.T) {
	dir := t.TempDir()
	run(t, 0, "dev", write(t, "visits.sql", visits), "--once", "--save", "seen="+dir+"/seen.csv", "--save", "late="+dir+"/late.csv",
		"--load", "pages="+write(t, "pages.csv", "id,url\n1234,/cart\n")+"?key=id",
		"--load", "users="+write(t, "users.jsonl", `{"id":"a","name":"ann"}`+"\n"+`{"id":"b","after":{}}`),
		"--load", "visits="+write(t, "visits.jsonl", `{"meta":{"page":1234,"user":"a"},"ts":"2026-03-01T09:00:00Z"}`))
	requireLines(t, dir+"/seen.csv", "url,name,ts", "/cart,ann,2026-03-01T09:00:00Z")
	requireLines(t, dir+"/late.csv", "meta,page,ts")
}

func TestEditedExpressionIsBackfilledFromACompactedTopic(t *testing.T) {
	const sql = `SET application_name = 'APP';
CREATE TABLE orders (
  id int PRIMARY KEY GENERATED ALWAYS AS (kafka_key()::int), customer int, amount int, due int GENERATED ALWAYS AS (%d * amount),
  ts timestamptz GENERATED ALWAYS AS (kafka_timestamp()), WATERMARK FOR ts AS ts
) WITH (topic = 'APP-orders', late = 'APP-traffic');
CREATE MATERIALIZED VIEW owed WITH (topic = 'APP-best') AS SELECT customer, sum(due + id) AS n FROM orders GROUP BY customer;
`
	s := newShop(t)
	job := s.start(s.file(fmt.Sprintf(sql, 1)))
	check := func(factor int) {
		s.change(200)
		owed := map[int]int{}
		for _, o := range s.orders {
			owed[o.customer] += factor*o.amount + o.id
		}
		s.await(job, "best", numberRows("customer", owed))
	}
	check(1)
	job = s.deployWithRemedy(job, fmt.Sprintf(sql, 2))
	check(2)
}
