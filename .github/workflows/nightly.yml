name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 70
    container: rust:1-bookworm
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo xtask soak release
      - id: list
        run: echo "names=$(cargo xtask stages soak)" >>"$GITHUB_OUTPUT"
      # An artifact does not keep the modes of its files.
      - run: tar -cf programs.tar target/release/chronik target/release/chronik-server
      - uses: actions/upload-artifact@v7
        with:
          name: release-programs
          path: programs.tar
          retention-days: 3

  # One job for each stage, because GitHub ends a job after six hours.
  soak:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.release.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: rust:1-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          # The stage `upgrade` builds earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/download-artifact@v8
        with:
          name: release-programs
      - run: tar -xf programs.tar
      - run: cargo xtask soak --no-build "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.stage }}
          path: |
            target/ci/*.log
            fuzz/failures
          if-no-files-found: ignore

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/lint advisories
