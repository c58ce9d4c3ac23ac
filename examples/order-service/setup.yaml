topics:
  - name: example.orders
    partitions: 3
    config: { table.enable: true }
schemas:
  - { subject: example.orders-value, file: order.avsc, compatibility: BACKWARD }
