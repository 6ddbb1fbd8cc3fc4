-- Currency conversion.
SELECT auction, bidder, CAST(floor(0.908 * price) AS bigint) AS price, date_time, extra FROM bid
