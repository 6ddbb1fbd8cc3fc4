-- The flights demo as SQL: departures from New York per airport and hour, sessions of aircraft, and the airlines' delays.
-- From the repository root:
--
--   streamrun dev streamsql/examples/flights.sql --once \
--     --load flights=examples/flights/data/flights-2013-01.csv.gz --save 'delays=delays.jsonl?latest'

SET application_name = 'flights-sql';

-- The file is ordered by day, but not by scheduled hour within a day.
CREATE TABLE flights (
  time_hour timestamptz, -- the scheduled hour
  dep_delay int,         -- in minutes; NULL if the flight was canceled
  origin    text,
  tailnum   text,
  carrier   text,
  WATERMARK FOR time_hour AS time_hour - INTERVAL '24 hours'
) WITH (topic = 'flights');

CREATE VIEW departures AS
  SELECT * FROM flights WHERE dep_delay IS NOT NULL;

CREATE MATERIALIZED VIEW hourly WITH (topic = 'departures-per-hour') AS
  SELECT origin, window_start, count(*) AS flights
  FROM tumble(departures, time_hour, INTERVAL '1 hour')
  GROUP BY origin, window_start
  EMIT ON WINDOW CLOSE;

-- A session continues while an aircraft's scheduled hours are at most 12 apart.
CREATE MATERIALIZED VIEW sessions WITH (topic = 'aircraft-sessions') AS
  SELECT tailnum, window_start, count(*) AS flights
  FROM session(departures, time_hour, INTERVAL '12 hours 30 minutes')
  GROUP BY tailnum, window_start, window_end
  EMIT ON WINDOW CLOSE;

CREATE MATERIALIZED VIEW delays WITH (topic = 'delays') AS
  SELECT carrier, count(*) AS flights, round(avg(dep_delay), 1) AS average, max(dep_delay) AS worst
  FROM departures
  GROUP BY carrier;
