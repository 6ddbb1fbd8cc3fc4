-- Last bid of each bidder for each auction.
SELECT auction, bidder, price, date_time, extra, channel, url
FROM (SELECT *, row_number() OVER (PARTITION BY bidder, auction ORDER BY date_time DESC) AS place FROM offer) AS ranked
WHERE place <= 1
