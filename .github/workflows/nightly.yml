name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  # Both save disk space and time.
  CARGO_INCREMENTAL: "0"
  CARGO_PROFILE_DEV_DEBUG: "false"

jobs:
  suite:
    name: make ${{ matrix.target }}
    # Each target gets its own runner, because `make timed` needs an otherwise idle machine.
    strategy:
      fail-fast: false
      matrix:
        target:
          - e2e
          - timed
          - registry
          # The whole campaign exceeds the time limit of a job. Each part draws its own seed and prints it.
          - chaos PART=simulations
          - chaos PART=models
          - chaos PART=fuzz
          - chaos PART=failover
          - chaos PART=system
          - chaos PART=compat
          - chaos PART=e2e
          - chaos PART=e2e-release
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # ci.yml explains these options.
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          # `make chaos` builds an earlier commit for its upgrade tests.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make ${{ matrix.target }}

  smoke:
    name: Kubernetes ${{ matrix.kubernetes }}
    # The oldest supported version, and the newest one of tests/kube/setup.sh.
    strategy:
      fail-fast: false
      matrix:
        kubernetes: ["1.30", "1.34"]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make e2e
        env:
          E2E: ready,lifecycle,refusals,rules,restore,orphans,helm
          KUBE_VERSION: ${{ matrix.kubernetes }}

  # Otherwise a release would be the first to compile for this architecture.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 240
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: make test
      - name: Build as a release does
        if: ${{ !cancelled() }}
        run: |
          rm -rf target/debug
          tests/setup images
          deploy/release build target/publish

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
