CREATE TABLE products (id int PRIMARY KEY, name text, price numeric(10, 2));

-- Without this setting, the event of an update lacks large values that have not changed.
ALTER TABLE products REPLICA IDENTITY FULL;

INSERT INTO products VALUES (1, 'coffee', 24.50), (2, 'tea', 12.00);
