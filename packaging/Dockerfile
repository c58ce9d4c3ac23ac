# Container image: `docker build -f packaging/Dockerfile -t chronik .`, then `docker run -p 9092:9092 chronik`.
# The variables and files of Apache Kafka's image configure it; see docs/installing.md.

FROM rust:1.95.0-slim-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --profile dist --bin chronik && strip target/dist/chronik

FROM debian:bookworm-slim
# HTTPS requests to an identity provider need the certificates of the public authorities.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
COPY packaging/image /tmp/image
RUN /tmp/image/install && rm -r /tmp/image
COPY --from=build /source/target/dist/chronik /usr/bin/chronik
USER chronik
WORKDIR /var/lib/chronik
VOLUME /var/lib/chronik
# Selects the defaults in crates/config/src/image.rs. KAFKA_* variables here would override a mounted file.
ENV CHRONIK_IMAGE=true
EXPOSE 9092 8081
ENTRYPOINT ["chronik-entrypoint"]
CMD ["start"]
