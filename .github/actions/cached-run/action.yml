name: Cached run
description: Runs a command with the cache of builds and tools, and saves that cache even if the command fails.

inputs:
  cache:
    description: The name of the cache. Jobs that build different things need different names.
    required: true
  command:
    description: The command, for bash.
    required: true

runs:
  using: composite
  steps:
    - id: restore
      uses: actions/cache/restore@v5
      with:
        path: ~/.cache/chronik
        key: ${{ inputs.cache }}-${{ hashFiles('rust-toolchain.toml') }}-${{ hashFiles('Cargo.toml', 'Cargo.lock', '.ci/linters/*') }}-passed
        # After a change of one dependency, the builds of most others remain valid.
        restore-keys: ${{ inputs.cache }}-${{ hashFiles('rust-toolchain.toml') }}-
    - id: run
      shell: bash
      run: bash -ec "$COMMAND"
      env:
        COMMAND: ${{ inputs.command }}
    # An entry cannot be replaced, and a failed run can have built only a part. So it has a key of its own.
    - if: ${{ !cancelled() && steps.restore.outputs.cache-hit != 'true' }}
      uses: actions/cache/save@v5
      with:
        path: ~/.cache/chronik
        key: ${{ steps.restore.outputs.cache-primary-key }}${{ steps.run.outcome != 'success' && format('-partly-{0}', github.run_id) || '' }}
