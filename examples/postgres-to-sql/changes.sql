UPDATE products SET price = 26.00 WHERE name = 'coffee';
DELETE FROM products WHERE name = 'tea';
INSERT INTO products VALUES (3, 'cocoa', 8.75);
