# Container image: `docker build -f packaging/Dockerfile -t chronik .`, then `docker run -p 9092:9092 chronik`.
# Needs BuildKit, the default since Docker 23. See docs/containers.md.

# `--build-arg PROGRAM=prebuilt` takes ./chronik instead of compiling it.
ARG PROGRAM=compiled

FROM rust:1.100.1-slim-bookworm AS compiled
ARG PROFILE=dist
WORKDIR /source
COPY . .
# The caches keep the dependencies between builds. Cargo compares the times of files, so our own are made newer.
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/source/target,sharing=locked \
  find crates -name '*.rs' -exec touch {} + \
  && cargo build --locked --profile "$PROFILE" --package chronik-server --bin chronik && strip -o /chronik "target/$PROFILE/chronik"

FROM scratch AS prebuilt
COPY chronik /chronik

FROM $PROGRAM AS program

FROM debian:bookworm-slim
# HTTPS requests need the certificates of the public authorities. Health checks of Compose files use curl and nc.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl netcat-openbsd && rm -rf /var/lib/apt/lists/*
COPY packaging/image /tmp/image
RUN /tmp/image/install && rm -r /tmp/image
COPY --from=program --chmod=755 /chronik /usr/bin/chronik
USER 1000
WORKDIR /var/lib/chronik
VOLUME /var/lib/chronik
# Selects the defaults in crates/base/config/src/image.rs. KAFKA_* variables here would override a mounted file.
ENV CHRONIK_IMAGE=true
EXPOSE 9092 8081
HEALTHCHECK --interval=5s --timeout=10s --start-period=10m CMD ["chronik", "healthcheck"]
ENTRYPOINT ["chronik-entrypoint"]
CMD ["start"]
