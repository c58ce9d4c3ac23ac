# An application with the addresses of its real cluster. The test that starts Maven sets REAL_CLUSTER.
spring:
  kafka:
    properties:
      bootstrap.servers: ${REAL_CLUSTER}
      schema.registry.url: http://${REAL_CLUSTER}
    producer:
      bootstrap-servers: ${REAL_CLUSTER}
      properties:
        "[schema.registry.url]": http://${REAL_CLUSTER}
    consumer:
      bootstrapServers:
        - ${REAL_CLUSTER}
        - ${REAL_CLUSTER}
      properties:
        schema.registry.url: mock://orders
    admin:
      properties:
        bootstrap.servers: ${REAL_CLUSTER}
    streams:
      bootstrap-servers: ${UNDEFINED_CLUSTER}
      properties:
        main.consumer.bootstrap.servers: ${REAL_CLUSTER}
        producer.bootstrap.servers: ${REAL_CLUSTER}
kafka:
  bootstrapAddress: ${REAL_CLUSTER}
audit:
  bootstrap-servers: ${REAL_CLUSTER}
