# Runs the tests for every change. The release tests run before publishing, or by hand from the Actions tab.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      release:
        description: Run the release tests, which take hours
        type: boolean
        default: false
  workflow_call:
    inputs:
      release:
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.release && 360 || 60 }}
    container:
      # The tests install Debian's brokers and Chromium. Ubuntu ships Chromium only as a snap.
      image: node:24-bookworm
      # The tests kill process trees, so something must reap orphans. Postgres and Chromium need shared memory.
      options: --init --shm-size=2g
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # A compatibility test runs the source of an earlier release.
      - name: Let git read a checkout that belongs to the runner's user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: ${{ !inputs.release }}
        run: bash .ci/run
      - if: inputs.release
        run: bash .ci/run --release
      - name: Run a relay built with deno compile, which downloads its runtime
        if: inputs.release
        run: tools/node_modules/.bin/deno task test:compile
