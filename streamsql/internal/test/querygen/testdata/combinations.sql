CREATE TABLE items (id int PRIMARY KEY, k text, n int, doc jsonb, ts timestamptz);
CREATE TABLE events (id int, k text, n int, doc jsonb, ts timestamptz, WATERMARK FOR ts AS ts - INTERVAL '1 s');
INSERT INTO items SELECT i, nullif(i % 6, 5), nullif(i % 4, 3), jsonb_build_object('a', i % 3, 'tags', jsonb_build_array(i % 2, i % 5)),
  TIMESTAMPTZ '2026-01-01' + i * INTERVAL '200 ms' FROM generate_series(0, 11) i;
INSERT INTO events SELECT i, nullif(i % 4, 3), nullif(i * 7 % 5, 4), jsonb_build_object('a', i % 2, 'tags', jsonb_build_array(i % 3, i % 4)),
  TIMESTAMPTZ '2026-01-01' + (i # 5) / 6 * INTERVAL '500 ms' FROM generate_series(0, 29) i;
UPDATE items SET k = id % 2, doc = doc - 'a', ts = ts + INTERVAL '500 ms' WHERE id % 3 = 0;
DELETE FROM items WHERE id % 5 = 2;

-- Reported for other systems: RisingWave 3132, TiDB 66619, SPARK-43156, ClickHouse 111615, RisingWave 7131 and FLINK-19449.
SELECT id FROM items i WHERE n = (SELECT count(*) FROM events e WHERE e.id = i.id AND i.k = '1');
SELECT id, (SELECT count(1) FROM events e WHERE e.k = i.k HAVING count(1) > 0) FROM items i;
SELECT id, (SELECT count(*) IS NULL FROM events e WHERE e.k = i.k) FROM items i;
SELECT id, (SELECT count(DISTINCT n) FROM events e WHERE e.k = i.k AND e.n = 1) FROM items i;
SELECT id FROM items WHERE ts::timestamp > now() - INTERVAL '200 ms';
SELECT id, lag(n) OVER w AS a, lag(n, 2, id) OVER w AS b FROM events WINDOW w AS (PARTITION BY k ORDER BY ts, id);

-- The elements of an array are peers.
SELECT id, tag, stddev(tag::int) OVER w, bool_and(n > 0) OVER w, avg(n) FILTER (WHERE tag <> '0') OVER w
FROM events, jsonb_array_elements_text(doc->'tags') tag WINDOW w AS (PARTITION BY k ORDER BY ts RANGE '500 ms' PRECEDING);
SELECT id, key, value FROM (SELECT id, ts, lag(doc) OVER (ORDER BY ts, id) FROM events) e LEFT JOIN jsonb_each(lag) ON true WHERE ts < now();
SELECT id, key, value FROM items, jsonb_each(doc) WHERE ts >= now();
SELECT id, count(*) OVER (ORDER BY ts) - (SELECT count(*) FROM items i WHERE i.k = e.k AND i.ts > now()) FROM events e;
SELECT id FROM items i WHERE NOT EXISTS (SELECT FROM events e WHERE e.id = i.id AND e.ts > now() - INTERVAL '600 ms');
SELECT id FROM items i WHERE (SELECT max(ts) FROM items e WHERE e.k = i.k) BETWEEN now() AND now() + INTERVAL '1 s';
SELECT id, (SELECT jsonb_agg(e.id ORDER BY e.id) FROM items e, jsonb_array_elements_text(e.doc->'tags') tag WHERE tag = i.k) FROM items i;
SELECT id, tag, (SELECT string_agg(DISTINCT k, '' ORDER BY k) FROM events WHERE k = tag) FROM items, jsonb_array_elements_text(doc->'tags') tag;
SELECT n, e FROM (SELECT count(*) AS n, jsonb_agg(id ORDER BY id) FROM items WHERE ts > now() + INTERVAL '1 day') a
LEFT JOIN jsonb_array_elements(jsonb_agg) e ON true;

-- CASE guards the operand of a correlation.
SELECT id, CASE WHEN n <> 0 THEN (SELECT count(*) FROM events e WHERE e.n = 2 / i.n) END FROM items i;
SELECT id FROM items i WHERE CASE n WHEN 0 THEN true ELSE EXISTS (SELECT FROM events e WHERE e.n = 6 / i.n AND e.k = i.k) END;

-- A window that is bound twice, and one that only makes its query an aggregate.
SELECT id FROM items WHERE (SELECT max(t) FROM (SELECT lag(ts) OVER (w) AS t FROM events WINDOW w AS (ORDER BY ts)) e)
  BETWEEN now() AND '2030-01-01';
SELECT 1 FROM events WINDOW w AS (ORDER BY count(*));

-- Comparisons with NULL.
SELECT count(*) FROM items WHERE NULL > now();
SELECT id, (SELECT count(*) FROM events WHERE i.k = NULL), EXISTS (SELECT FROM events e WHERE e.n = i.n + NULL) FROM items i;

-- The empty row of an aggregate appears unless it would fail.
SELECT e FROM (SELECT jsonb_build_object('ids', jsonb_agg(id ORDER BY id)) AS doc FROM events) a, jsonb_array_elements(doc->'ids') e;
SELECT n / s::int FROM (SELECT count(*) AS n FROM events WHERE n > 99) a, string_to_table('1,2', ',') s;
SELECT 1 / (n + 1) FROM (SELECT count(*) AS n, max(ts) FROM events WHERE n > 99) a WHERE coalesce(max, '2000-01-01') < now();
