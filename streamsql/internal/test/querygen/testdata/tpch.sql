-- The queries of TPC-H with correlated equalities. An ORDER BY without LIMIT is left out.
CREATE TABLE region (id int PRIMARY KEY, r_regionkey int, r_name text);
CREATE TABLE nation (id int PRIMARY KEY, n_nationkey int, n_regionkey int, n_name text);
CREATE TABLE supplier (id int PRIMARY KEY, s_suppkey int, s_nationkey int, s_acctbal numeric, s_name text, s_address text, s_phone text,
  s_comment text);
CREATE TABLE part (id int PRIMARY KEY, p_partkey int, p_size int, p_name text, p_type text, p_brand text, p_container text, p_mfgr text);
CREATE TABLE partsupp (id int PRIMARY KEY, ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost numeric);
CREATE TABLE customer (id int PRIMARY KEY, c_custkey int, c_phone text, c_acctbal numeric);
CREATE TABLE orders (id int PRIMARY KEY, o_orderkey int, o_custkey int, o_orderdate date, o_orderpriority text);
CREATE TABLE lineitem (id int PRIMARY KEY, l_orderkey int, l_partkey int, l_suppkey int, l_quantity numeric, l_extendedprice numeric,
  l_shipdate date, l_commitdate date, l_receiptdate date);
INSERT INTO region VALUES (0, 0, 'EUROPE'), (1, 1, 'AMERICA');
INSERT INTO nation VALUES (0, 0, 0, 'FRANCE'), (1, 1, 1, 'CANADA'), (2, 2, 0, 'GERMANY');
INSERT INTO supplier SELECT i, i, i % 3, i * 1.25, 's' || i, 'a' || i FROM generate_series(0, 6) i;
INSERT INTO part SELECT i, i, 15 + i / 4, 'forest ' || i, 'SMALL BRASS', 'Brand#23', 'MED BOX' FROM generate_series(0, 4) i;
INSERT INTO partsupp SELECT i, i % 5, i % 7, i * 11 % 25, i * 13 % 9 FROM generate_series(0, 34) i;
INSERT INTO customer SELECT i, i, 13 + i % 6 || '-555', i * 37 % 50 - 9 FROM generate_series(0, 29) i;
INSERT INTO orders SELECT i, i, i * 3 % 13, DATE '1993-06-20' + i * 5, i % 3 FROM generate_series(0, 24) i;
INSERT INTO lineitem SELECT i, i % 23, i % 5, i % 7, i * 17 % 47, i * 1.5, DATE '1993-12-01' + i * 7, DATE '1994-01-01' + i % 4,
  DATE '1994-01-01' + i % 3 FROM generate_series(0, 69) i;
UPDATE lineitem SET l_partkey = id % 4, l_orderkey = id % 19 WHERE id % 6 = 0;
UPDATE partsupp SET ps_supplycost = 9 - ps_supplycost WHERE id % 3 = 0;
UPDATE supplier SET s_nationkey = 1 WHERE id = 2;
DELETE FROM lineitem WHERE id % 8 = 1;
DELETE FROM partsupp WHERE id % 8 = 2;
DELETE FROM orders WHERE o_custkey = 4;

-- 2
SELECT s_acctbal, s_name, n_name, p_partkey, p_mfgr, s_address, s_phone, s_comment FROM part, supplier, partsupp, nation, region
WHERE p_partkey = ps_partkey AND s_suppkey = ps_suppkey AND p_size = 15 AND p_type LIKE '%BRASS' AND s_nationkey = n_nationkey
  AND n_regionkey = r_regionkey AND r_name = 'EUROPE' AND ps_supplycost = (
    SELECT min(ps_supplycost) FROM partsupp, supplier, nation, region
    WHERE p_partkey = ps_partkey AND s_suppkey = ps_suppkey AND s_nationkey = n_nationkey AND n_regionkey = r_regionkey AND r_name = 'EUROPE')
ORDER BY s_acctbal DESC, n_name, s_name, p_partkey LIMIT 100;
-- 4
SELECT o_orderpriority, count(*) AS order_count FROM orders
WHERE o_orderdate >= DATE '1993-07-01' AND o_orderdate < DATE '1993-07-01' + INTERVAL '3' MONTH
  AND EXISTS (SELECT * FROM lineitem WHERE l_orderkey = o_orderkey AND l_commitdate < l_receiptdate) GROUP BY o_orderpriority;
-- 17
SELECT sum(l_extendedprice) / 7.0 AS avg_yearly FROM lineitem, part
WHERE p_partkey = l_partkey AND p_brand = 'Brand#23' AND p_container = 'MED BOX'
  AND l_quantity < (SELECT 0.2 * avg(l_quantity) FROM lineitem WHERE l_partkey = p_partkey);
-- 20
SELECT s_name, s_address FROM supplier, nation WHERE s_suppkey IN (
  SELECT ps_suppkey FROM partsupp WHERE ps_partkey IN (SELECT p_partkey FROM part WHERE p_name LIKE 'forest%') AND ps_availqty > (
    SELECT 0.5 * sum(l_quantity) FROM lineitem WHERE l_partkey = ps_partkey AND l_suppkey = ps_suppkey
      AND l_shipdate >= DATE '1994-01-01' AND l_shipdate < DATE '1994-01-01' + INTERVAL '1' YEAR))
  AND s_nationkey = n_nationkey AND n_name = 'CANADA';
-- 22
SELECT cntrycode, count(*) AS numcust, sum(c_acctbal) AS totacctbal FROM (
  SELECT substring(c_phone FROM 1 FOR 2) AS cntrycode, c_acctbal FROM customer
  WHERE substring(c_phone FROM 1 FOR 2) IN ('13', '31', '23', '29', '30', '18', '17') AND c_acctbal > (
      SELECT avg(c_acctbal) FROM customer
      WHERE c_acctbal > 0.00 AND substring(c_phone FROM 1 FOR 2) IN ('13', '31', '23', '29', '30', '18', '17'))
    AND NOT EXISTS (SELECT * FROM orders WHERE o_custkey = c_custkey)) AS custsale GROUP BY cntrycode;
