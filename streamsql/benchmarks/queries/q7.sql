-- Highest bid of every 10 s.
SELECT window_start, bidder, price
FROM (
  SELECT window_start, bidder, price, row_number() OVER (PARTITION BY window_start, window_end ORDER BY price DESC, bidder) AS place
  FROM tumble(bid, date_time, INTERVAL '10 seconds')
) AS ranked
WHERE place <= 1
EMIT ON WINDOW CLOSE
