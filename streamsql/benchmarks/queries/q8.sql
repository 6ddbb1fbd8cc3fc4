-- Persons who sell within 10 s of registering.
SELECT p.id, a.id AS auction
FROM person AS p JOIN auction AS a
  ON p.id = a.seller AND a.date_time BETWEEN p.date_time - INTERVAL '10 seconds' AND p.date_time + INTERVAL '10 seconds'
