-- Sellers in three states with auctions in one category.
SELECT a.id, p.name || ',' || p.city || ',' || p.state AS seller
FROM auction AS a JOIN person AS p ON a.seller = p.id
WHERE a.category = 10 AND p.state IN ('OR', 'ID', 'CA')
