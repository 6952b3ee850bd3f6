# Runs the tests for every change. The release tests run before publishing, or by hand from the Actions tab.
# Each task of .ci/run is a job, so that "Re-run failed jobs" repeats only what failed.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      release:
        description: Run the release tests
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
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      tasks: ${{ steps.list.outputs.tasks }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash # with pipefail
        env:
          TIER: ${{ inputs.release && '--release' || '' }}
        run: |
          tasks=$(bash .ci/run ${TIER:+"$TIER"} --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "tasks=$tasks" >>"$GITHUB_OUTPUT"

  test:
    name: ${{ matrix.task }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        task: ${{ fromJSON(needs.list.outputs.tasks) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.release && 360 || 45 }}
    container:
      # The tests install Debian's brokers and Chromium. Ubuntu ships Chromium only as a snap.
      image: node:26-bookworm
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
      - uses: actions/setup-java@v6 # for Kafka and Debezium
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven, which downloads them
        env:
          VERSION: 3.10.3
        run: |
          central=https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven
          curl --fail --silent --show-error "$central/$VERSION/apache-maven-$VERSION-bin.tar.gz" | tar -xz -C /opt
          echo "/opt/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
      - run: bash .ci/run --only "$TASK"
        env:
          TASK: ${{ matrix.task }}
