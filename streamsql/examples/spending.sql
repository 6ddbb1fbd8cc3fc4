SET application_name = 'reports';
SET consistency = 'serial';

CREATE TABLE customers (id bigint PRIMARY KEY, country text)
  WITH (topic = 'db.customers', database = 'shop', table = 'public.customers');
CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint, amount numeric)
  WITH (topic = 'db.orders', database = 'shop', table = 'public.orders');

CREATE MATERIALIZED VIEW spending WITH (database = 'shop', table = 'public.spending') AS
  SELECT country, count(*) AS orders, sum(amount) AS total
  FROM orders o JOIN customers c ON o.customer = c.id GROUP BY country;
