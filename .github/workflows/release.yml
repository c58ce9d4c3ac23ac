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
    runs-on: ubuntu-24.04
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
      - run: cargo build --locked --profile dist --bin chronik --bin chronik-server
      - run: packaging/deb
      - name: Collect the files
        run: |
          name=chronik-${GITHUB_REF_NAME#v}-linux-$(uname -m)
          mkdir assets "$name"
          install --strip target/dist/chronik target/dist/chronik-server "$name"
          cp LICENSE README.md CHANGELOG.md "$name"
          tar -czf "assets/$name.tar.gz" "$name"
          cp target/debian/chronik_*.deb assets
          cd assets
          sha256sum chronik* >SHA256SUMS
      - uses: actions/upload-artifact@v7
        with:
          name: assets
          path: assets
          if-no-files-found: error

  publish:
    needs: [ci, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the image
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker build --file packaging/Dockerfile --tag "$image" .
          docker run --rm "$image" --version
          echo "IMAGE=$image" >>"$GITHUB_ENV"
      - uses: actions/download-artifact@v8
        with:
          name: assets
          path: assets
      - name: Publish the image and the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$IMAGE"
          changes=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" assets/* --verify-tag --title "Chronik Stream ${GITHUB_REF_NAME#v}" \
            --notes "Read the [changes]($changes) before an upgrade. Container image: \`$IMAGE\`."
