-- Each bid with its bidder, and with every auction that the bidder sells.
SELECT b.auction, b.bidder, b.price, b.date_time, a.id AS selling, p.name
FROM bid AS b JOIN person AS p ON p.id = b.bidder JOIN auction AS a ON a.seller = b.bidder
