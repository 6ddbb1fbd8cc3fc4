-- Forms that are usual in queries on a relational schema.
CREATE TABLE film (id int PRIMARY KEY, film_id int, title text, rate numeric, tags jsonb, is_new boolean, length interval, last_update date);
CREATE TABLE film_category (id int PRIMARY KEY, film_id int, category_id int, last_update date);
CREATE TABLE category (id int PRIMARY KEY, category_id int, name text, last_update date);
CREATE TABLE rental (id int PRIMARY KEY, film_id int, store int, ts timestamptz);
INSERT INTO film SELECT i, i, nullif('f' || i % 5, 'f0'), i % 3, jsonb_build_array(i % 2), i % 2 = 0, i * INTERVAL '1 year -1 day 1.5 s'
  FROM generate_series(1, 9) i;
INSERT INTO film_category SELECT i, i % 8, nullif(i % 4, 3) FROM generate_series(1, 14) i;
INSERT INTO category SELECT i, i, 'c' || i FROM generate_series(1, 4) i;
INSERT INTO rental SELECT i, i % 7, nullif(i % 3, 2), TIMESTAMPTZ '2026-01-01' + (i - 10) * INTERVAL '7 hours' FROM generate_series(1, 20) i;
UPDATE film SET title = 'a', rate = rate * 1.00, tags = 'null', is_new = NOT is_new WHERE id % 3 = 1;
DELETE FROM film WHERE id = 2;

SELECT f.*, count(r.id) FROM film f LEFT JOIN rental r ON r.film_id = f.id GROUP BY f.id;
SELECT f.id, upper(title), count(*) FROM film f RIGHT JOIN rental r ON r.film_id = f.id GROUP BY f.id, store HAVING is_new IS NOT FALSE;
SELECT id, f.id AS same, title, count(*) FROM film f JOIN rental USING (id) GROUP BY id ORDER BY rate, id LIMIT 5;
SELECT id, (SELECT count(*) FROM rental r WHERE r.film_id = f.film_id) FROM film f GROUP BY id;

SELECT name, count(*) FROM film JOIN film_category USING (film_id) JOIN category USING (category_id) GROUP BY name;
SELECT film_id, category_id, title FROM film LEFT JOIN film_category USING (film_id) FULL JOIN category USING (category_id);
SELECT film_id, count(*) FROM film JOIN film_category USING (film_id) JOIN rental USING (film_id) GROUP BY film_id;
SELECT film.film_id, sum(store) FROM film JOIN film_category USING (film_id) JOIN rental USING (film_id) GROUP BY 1;

SELECT date(ts), count(*) FROM rental GROUP BY date(ts);
SELECT id FROM film WHERE title = ANY ('{a, "f3"}') AND id <> ALL (ARRAY[4, 5]) OR title = ANY ((ARRAY['f1'::varchar])::text[]);
SELECT store FROM rental GROUP BY store HAVING count(*) = ANY (ARRAY[6, max(id)]);
SELECT id FROM film f WHERE 1 IN (SELECT store FROM rental r WHERE r.film_id = f.id AND r.id < 12);
SELECT id FROM film f WHERE id % 2 NOT IN (SELECT store FROM rental r WHERE r.film_id = f.id AND store IS NOT NULL);
SELECT id, EXISTS (SELECT FROM rental r WHERE r.film_id = f.id LIMIT 1) FROM film f WHERE EXISTS (SELECT FROM rental LIMIT 1);
