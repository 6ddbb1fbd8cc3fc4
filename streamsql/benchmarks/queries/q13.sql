-- Bids joined with a side input.
SELECT b.auction, b.bidder, b.price, b.date_time, s.label
FROM bid AS b JOIN side FOR SYSTEM_TIME AS OF proctime() AS s ON mod(b.auction, 10000) = s.id
