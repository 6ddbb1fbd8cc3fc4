-- Auction with the most bids in 10 s, every 2 s.
SELECT window_start, auction, bids
FROM (
  SELECT *, row_number() OVER (PARTITION BY window_start, window_end ORDER BY bids DESC, auction) AS place
  FROM (
    SELECT window_start, window_end, auction, count(*) AS bids
    FROM hop(bid, date_time, INTERVAL '2 seconds', INTERVAL '10 seconds')
    GROUP BY window_start, window_end, auction
  ) AS counted
) AS ranked
WHERE place <= 1
EMIT ON WINDOW CLOSE
