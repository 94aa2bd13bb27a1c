name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_INCREMENTAL: "0"

jobs:
  suite:
    name: make ${{ matrix.target }}
    # Each target gets its own runner, because `make timed` needs an otherwise idle machine.
    strategy:
      fail-fast: false
      matrix:
        target: [e2e, chaos, timed]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # ci.yml explains these options.
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          # `make chaos` builds an earlier commit for its upgrade tests.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make ${{ matrix.target }}

  advisories:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container: rust:1.95-bookworm
    env:
      GANTRY_CACHE: /var/cache/gantry
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the pinned cargo-deny
        run: tests/setup check
      - run: PATH="$GANTRY_CACHE/bin:$PATH" cargo deny check advisories
