-- Bids in a price range, with computed columns.
SELECT auction, bidder, CAST(floor(0.908 * price) AS bigint) AS price, date_time,
  char_length(extra) - char_length(replace(extra, 'c', '')) AS c_count,
  CASE
    WHEN extract(hour FROM date_time) BETWEEN 8 AND 18 THEN 'dayTime'
    WHEN extract(hour FROM date_time) <= 6 OR extract(hour FROM date_time) >= 20 THEN 'nightTime'
    ELSE 'otherTime'
  END AS time_of_day,
  extra
FROM bid
WHERE 0.908 * price > 1000000 AND 0.908 * price < 50000000
