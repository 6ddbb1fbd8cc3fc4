-- Bid count per bidder session.
SELECT bidder, max(date_time) AS last_bid, window_start, count(*) AS bids
FROM session(bid, date_time, INTERVAL '10 seconds')
GROUP BY bidder, window_start, window_end
EMIT ON WINDOW CLOSE
