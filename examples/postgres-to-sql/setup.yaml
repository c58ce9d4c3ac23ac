topics:
  # Debezium names its topics PREFIX.SCHEMA.TABLE.
  - name: example.public.products
    partitions: 3
    config:
      table.enable: true
      table.mode: debezium
