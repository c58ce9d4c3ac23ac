# An application of Spring Cloud Stream. It writes with one binder, and reads with another.
spring.cloud:
  function.definition: source;sink
  stream:
    kafka.binder.brokers: ${REAL_CLUSTER}
    binders:
      inheriting:
        type: kafka
      separate:
        type: kafka
        environment:
          spring.cloud.stream.kafka.binder.brokers:
            - ${REAL_CLUSTER}
            - ${REAL_CLUSTER}
    bindings:
      source-out-0: { destination: orders, binder: inheriting }
      sink-in-0: { destination: orders, binder: separate, group: billing }
