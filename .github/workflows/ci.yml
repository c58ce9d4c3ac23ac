name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The chaos suite needs root, network namespaces and loop devices, and an init process that reaps killed nodes.
    container:
      image: rust:1-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          # `.ci/lint` compares its exemptions with an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/cache@v5
        with:
          path: ~/.cache/chronik
          key: ci-${{ hashFiles('rust-toolchain.toml', 'Cargo.toml', 'Cargo.lock', '.ci/linters/*') }}
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: target/ci/*.log

  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo check --locked --target aarch64-apple-darwin
      - name: Test the wheel
        # A release waits for this workflow, and macOS is not a tested system yet.
        continue-on-error: true
        env:
          MATURIN_PEP517_ARGS: --profile dev
        run: |
          python3 -m venv "$RUNNER_TEMP/python"
          "$RUNNER_TEMP/python/bin/pip" install --constraint tests/clients/python/requirements.txt . confluent-kafka pytest
          "$RUNNER_TEMP/python/bin/pytest" tests/packages
