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
  checks:
    strategy:
      fail-fast: false
      matrix:
        stage: [checks, lint, site, build-cache, sim]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          # `.ci/lint` compares its exemptions with an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: ./.github/actions/cached-run
        with:
          cache: ${{ matrix.stage }}
          command: .ci/run ${{ matrix.stage }}

  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:1-bookworm
      options: --init --privileged
    outputs:
      suites: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: ./.github/actions/cached-run
        with:
          cache: tests
          command: .ci/run build tests
      # The suites also run if only a test has failed.
      - id: list
        if: ${{ !cancelled() && hashFiles('target/debug/chronik-server') != '' }}
        run: echo "names=$(cargo xtask stages suites)" >>"$GITHUB_OUTPUT"
      # An artifact does not keep the modes of its files.
      - if: ${{ !cancelled() && steps.list.outcome == 'success' }}
        run: tar -cf programs.tar target/debug/chronik target/debug/chronik-server target/debug/chronik-differential
      - if: ${{ !cancelled() && steps.list.outcome == 'success' }}
        uses: actions/upload-artifact@v7
        with:
          name: debug-programs
          path: programs.tar
          retention-days: 3

  suites:
    needs: tests
    if: ${{ !cancelled() && needs.tests.outputs.suites != '' }}
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.tests.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The chaos suite needs root, network namespaces and loop devices, and an init process that reaps killed nodes.
    container:
      image: rust:1-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/download-artifact@v8
        with:
          name: debug-programs
      - run: tar -xf programs.tar
      - run: cargo xtask ci --no-build "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}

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
          "$RUNNER_TEMP/python/bin/pytest" tests/packages/test_fixture.py
