# Container image: `docker build -f packaging/Dockerfile -t chronik .`, then `docker run -p 9092:9092 chronik`.
# The KAFKA_* variables of Apache Kafka's image configure it; data is in /var/lib/chronik.

FROM rust:1.95.0-slim-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --profile dist --bin chronik && strip target/dist/chronik

FROM debian:bookworm-slim
# HTTPS requests to an identity provider need the certificates of the public authorities.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
RUN useradd --uid 1000 --create-home --home-dir /var/lib/chronik chronik
COPY --from=build /source/target/dist/chronik /usr/bin/chronik
USER chronik
WORKDIR /var/lib/chronik
VOLUME /var/lib/chronik
# Clients on this machine connect to the published port; for others, set KAFKA_ADVERTISED_LISTENERS.
ENV KAFKA_LISTENERS=PLAINTEXT://:9092 \
    KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
    KAFKA_LOG_DIRS=/var/lib/chronik/data
EXPOSE 9092
ENTRYPOINT ["chronik"]
CMD ["start"]
