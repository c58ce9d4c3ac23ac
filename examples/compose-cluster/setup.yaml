topics:
  - { name: orders, partitions: 3, replicas: 3 }
users:
  - { name: shop, password_env: SHOP_PASSWORD }
  - { name: billing, password_env: BILLING_PASSWORD }
acls:
  - { user: shop, operations: [write], resource: "topic:orders" }
  - { user: billing, operations: [read], resource: "topic:orders" }
  - { user: billing, operations: [read], resource: "group:billing" }
