name: Prepare
description: Installs what the test suites need into a container of the image rust:1-bookworm.

runs:
  using: composite
  steps:
    - name: Install Debian packages and Rust
      shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
          e2fsprogs iproute2 procps testssl.sh xfsprogs zstd
        rustup toolchain install
    - uses: actions/setup-go@v7
      with:
        go-version-file: tests/clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      with:
        init-shell: none
    # The packages of Debian 12 are too old.
    - name: Install Python, Java and Maven
      shell: bash
      run: |
        micromamba create --quiet --yes --prefix /opt/tools --override-channels --channel conda-forge \
          "python=$(<.python-version)" openjdk=25 maven
        echo /opt/tools/bin >>"$GITHUB_PATH"
