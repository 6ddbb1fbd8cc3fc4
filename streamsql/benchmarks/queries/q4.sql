-- Average closing price of each category.
SELECT category, CAST(floor(avg(winning)) AS bigint) AS average
FROM (
  SELECT a.category, max(b.price) AS winning
  FROM bid AS b JOIN auction_versions FOR SYSTEM_TIME AS OF b.date_time AS a ON b.auction = a.id
  WHERE b.date_time <= a.expires
  GROUP BY a.id, a.category
) AS winners
GROUP BY category
