# Three nodes with logins and rights. `./run` builds the image, and writes the secrets to .env.
name: chronik-example

x-image: &image
  image: chronik
  pull_policy: never
  # A node hands over its partitions before it stops, which can take longer than the default of 10 s.
  stop_grace_period: 30s

x-passwords: &passwords
  SHOP_PASSWORD: ${SHOP_PASSWORD:?use ./run first}
  BILLING_PASSWORD: ${BILLING_PASSWORD:?use ./run first}

x-settings: &settings
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node1:9093,2@node2:9093,3@node3:9093

  # Containers use INTERNAL, and programs on this machine use HOST.
  KAFKA_LISTENERS: INTERNAL://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:SASL_PLAINTEXT
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL

  # The secret authenticates the nodes to each other, and their connections are encrypted.
  KAFKA_CLUSTER_SECRET: ${CLUSTER_SECRET:?use ./run first}
  KAFKA_SASL_ENABLED_MECHANISMS: SCRAM-SHA-512
  KAFKA_BOOTSTRAP_SCRAM_CREDENTIALS: SCRAM-SHA-512=[name=admin,password=${ADMIN_PASSWORD:?use ./run first}]
  KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  KAFKA_SUPER_USERS: User:admin

  # A node of a new cluster is healthy only when the objects of this file exist.
  KAFKA_SETUP_FILE: /setup.yaml

services:
  node1:
    <<: *image
    environment:
      <<: [*settings, *passwords]
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node1:9092,HOST://127.0.0.1:19091
    ports: ["127.0.0.1:19091:9094"]
    volumes: ["node1:/var/lib/chronik", "./setup.yaml:/setup.yaml:ro,z"]

  node2:
    <<: *image
    environment:
      <<: [*settings, *passwords]
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node2:9092,HOST://127.0.0.1:19092
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["node2:/var/lib/chronik", "./setup.yaml:/setup.yaml:ro,z"]

  node3:
    <<: *image
    environment:
      <<: [*settings, *passwords]
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://node3:9092,HOST://127.0.0.1:19093
    ports: ["127.0.0.1:19093:9094"]
    volumes: ["node3:/var/lib/chronik", "./setup.yaml:/setup.yaml:ro,z"]

  # The place of your application. The profile keeps `docker compose up` from starting it.
  client:
    <<: *image
    profiles: [client]
    command: [bash, /client.sh]
    environment:
      <<: *passwords
      ADMIN_PASSWORD: ${ADMIN_PASSWORD:?use ./run first}
      CHRONIK_BOOTSTRAP: node1:9092,node2:9092,node3:9092
    volumes: ["./client.sh:/client.sh:ro,z"]
    healthcheck: { disable: true }
    depends_on:
      node1: { condition: service_healthy }
      node2: { condition: service_healthy }
      node3: { condition: service_healthy }

volumes:
  node1:
  node2:
  node3:
