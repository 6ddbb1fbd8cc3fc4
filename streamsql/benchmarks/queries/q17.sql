-- Daily bid and price statistics per auction.
SELECT auction, window_start,
  count(*) AS bids,
  count(*) FILTER (WHERE price < 10000) AS low_bids,
  count(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS middle_bids,
  count(*) FILTER (WHERE price >= 1000000) AS high_bids,
  min(price) AS lowest, max(price) AS highest, CAST(floor(avg(price)) AS bigint) AS average, sum(price) AS total
FROM tumble(bid, date_time, INTERVAL '60 seconds')
GROUP BY auction, window_start
