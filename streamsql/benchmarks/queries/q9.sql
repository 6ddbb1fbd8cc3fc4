-- Each auction with its winning bid.
SELECT id, seller, category, initial_bid, reserve, opened, expires, item, description,
  auction, bidder, price, date_time, extra, channel, url
FROM (
  SELECT a.id, a.seller, a.category, a.initial_bid, a.reserve, a.date_time AS opened, a.expires, a.item, a.description,
    b.auction, b.bidder, b.price, b.date_time, b.extra, b.channel, b.url,
    row_number() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.date_time) AS place
  FROM offer AS b JOIN auction_versions FOR SYSTEM_TIME AS OF b.date_time AS a ON b.auction = a.id
  WHERE b.date_time <= a.expires
) AS ranked
WHERE place <= 1
