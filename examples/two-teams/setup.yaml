topics:
  - { name: payments.orders, partitions: 1 }
  - { name: payments.cards, partitions: 1 }
  - { name: shipping.parcels, partitions: 1 }
roles:
  - { name: payments, members: ["Group:payments-devs", "User:billing-service"] }
  - { name: shipping, members: ["Group:shipping-devs"] }
acls:
  # Each team uses the topics and consumer groups with its prefix.
  - { user: "Role:payments", operations: [create, read, write], resource: "topic:payments.*" }
  - { user: "Role:payments", operations: [read], resource: "group:payments.*" }
  - { user: "Role:shipping", operations: [create, read, write], resource: "topic:shipping.*" }
  - { user: "Role:shipping", operations: [read], resource: "group:shipping.*" }
  # Payments shares one topic with shipping.
  - { user: "Role:shipping", operations: [read], resource: "topic:payments.orders" }
  # This denial wins over the rights of any team.
  - { user: "Group:contractors", operations: [all], resource: "topic:payments.cards", deny: true }
