-- The read model. Weir creates its own tables on first use.
CREATE TABLE summaries (
	id      text PRIMARY KEY,
	product bigint NOT NULL,
	cents   bigint NOT NULL,
	status  text NOT NULL DEFAULT 'placed',
	reason  text NOT NULL DEFAULT ''
);

-- The participants' tables. order_id is not unique, so a command that took effect twice would show as two rows.
CREATE TABLE stock (product bigint PRIMARY KEY, units bigint NOT NULL, oversized boolean NOT NULL);
CREATE TABLE stock_moves (seq bigserial PRIMARY KEY, order_id text NOT NULL, units bigint NOT NULL);
CREATE TABLE payments (seq bigserial PRIMARY KEY, order_id text NOT NULL, cents bigint NOT NULL);
CREATE TABLE shipments (seq bigserial PRIMARY KEY, order_id text NOT NULL);

INSERT INTO stock VALUES (1, 100000, false), (2, 0, false), (3, 100000, true);
