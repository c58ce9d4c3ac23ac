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
  stages:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      # The error for an unknown stage lists all stages. Those of `soak` follow `release`, the build that each job runs first.
      - id: list
        run: |
          names=$( (cargo xtask soak '?' 2>&1 || true) | grep -oP 'the stages are:.* release \K.*' | jq -Rc 'split(" ")')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  # One job for each stage, because GitHub ends a job after six hours.
  soak:
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.stages.outputs.names) }}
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
      - run: cargo xtask soak release "$STAGE"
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
