-- Bids with their auctions, of one category.
SELECT a.id, a.seller, a.category, a.initial_bid, a.reserve, a.date_time AS opened, a.expires, a.item, a.description,
  b.auction, b.bidder, b.price, b.date_time, b.extra, b.channel, b.url
FROM offer AS b JOIN auction_versions FOR SYSTEM_TIME AS OF b.date_time AS a ON b.auction = a.id
WHERE a.category = 10
