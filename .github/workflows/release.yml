name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  packages:
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    # The programs need at least the C library that they were built with: that of Debian 12.
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - name: Compare the tag with the version
        run: |
          version=$(cargo pkgid --locked -p chronik-server | sed 's/.*[@#]//')
          [[ $GITHUB_REF_NAME == "v$version" ]] || { echo "the tag must be v$version"; exit 1; }
      - run: cargo install --locked cargo-deb@3.8.0
      - run: cargo build --locked --profile dist --package chronik-server
      - run: packaging/deb
      - name: Collect the files
        run: |
          name=chronik-${GITHUB_REF_NAME#v}-linux-$(uname -m)
          mkdir assets "$name"
          install --strip target/dist/chronik target/dist/chronik-server "$name"
          cp LICENSE README.md CHANGELOG.md "$name"
          tar -czf "assets/$name.tar.gz" "$name"
          cp target/debian/chronik_*.deb assets
      - name: Build the wheel
        run: |
          apt-get update -qq && apt-get install -y -qq --no-install-recommends python3-venv
          python3 -m venv /tmp/maturin
          /tmp/maturin/bin/pip install 'maturin[patchelf]>=1.9,<2'
          /tmp/maturin/bin/maturin build --profile dist --out assets
      - uses: actions/upload-artifact@v7
        with:
          name: assets-${{ matrix.architecture }}
          path: assets
          if-no-files-found: error

  chart:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Package the chart, and compare the tag with its versions
        run: |
          version=${GITHUB_REF_NAME#v}
          packaging/helm/package "ghcr.io/${GITHUB_REPOSITORY,,}" assets
          helm show chart "assets/chronik-$version.tgz" | grep -Fx "appVersion: $version"
      - uses: actions/upload-artifact@v7
        with:
          name: assets-chart
          path: assets
          if-no-files-found: error

  images:
    needs: [ci, packages, chart]
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: assets-${{ matrix.architecture }}
          path: assets
      - name: Build the image with the program of the archive, and publish it
        env:
          ARCHITECTURE: ${{ matrix.architecture }}
          GH_TOKEN: ${{ github.token }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-$ARCHITECTURE
          tar -xzf assets/chronik-*.tar.gz --strip-components=1 --wildcards '*/chronik'
          docker build --file packaging/Dockerfile --build-arg PROGRAM=prebuilt --tag "$image" .
          docker run --rm "$image" --version
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"

  publish:
    needs: images
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: assets-*
          merge-multiple: true
      - name: Publish the image for both architectures, the chart and the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          charts=oci://ghcr.io/${GITHUB_REPOSITORY,,}/charts
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "chronik-${GITHUB_REF_NAME#v}.tgz" "$charts"
          sha256sum chronik* >SHA256SUMS
          changes=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" ./* --verify-tag --title "Chronik Stream ${GITHUB_REF_NAME#v}" \
            --notes "Read the [changes]($changes) before an upgrade. Container image: \`$image\`. Helm chart: \`$charts/chronik\`."
