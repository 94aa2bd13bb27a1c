name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  # It saves disk space and time.
  CARGO_INCREMENTAL: "0"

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
          - chaos PART=docker
          - chaos PART=e2e
          - chaos PART=e2e-release
          - chaos PART=pauses
          - chaos PART=soak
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

  apache:
    name: Apache's ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        suite: [rocketmq-test, e2e-v4, e2e, e2e-go, consoles]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    env:
      GANTRY_BIN: target/release/gantry
      GANTRY_CACHE: /var/cache/gantry
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: tests/setup compat
      - run: tests/compat/suites/fetch
      # Optimised, because the suites send 4 MiB within the clients' default timeout.
      - run: cargo build --locked --release --bin gantry --bin gantry-proxy
      - name: Record the responses of the Java broker
        if: matrix.suite == 'consoles'
        run: tests/compat/suites/run java consoles
      - if: matrix.suite != 'e2e'
        run: tests/compat/suites/run gantry ${{ matrix.suite }}
      # Some classes of this suite pass only on their own.
      - name: Run each class against a new cluster
        if: matrix.suite == 'e2e'
        shell: bash
        run: |
          grep -rl '^ *@Test' "$GANTRY_CACHE/suites/rocketmq-e2e/java/e2e/src/test/java" |
            sed 's|.*/src/test/java/||; s/\.java$/$/' | tr / . | sort |
            xargs --verbose --max-args 1 tests/compat/suites/run gantry e2e

  # See "Prebuilt software" in tests/compat/suites/README.md.
  connectors:
    name: Apache's ${{ matrix.suite }}
    if: vars.CONNECTORS_URL != ''
    strategy:
      fail-fast: false
      matrix:
        suite: [connect, flink]
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    env:
      GANTRY_BIN: target/debug/gantry
      GANTRY_CACHE: /var/cache/gantry
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: tests/setup compat
      - run: tests/compat/suites/fetch
      - name: Unpack the prebuilt software
        env:
          URL: ${{ vars.CONNECTORS_URL }}
          SHA256: ${{ vars.CONNECTORS_SHA256 }}
        run: |
          curl --fail --location --output "$RUNNER_TEMP/prebuilt.tar.gz" "$URL"
          echo "$SHA256  $RUNNER_TEMP/prebuilt.tar.gz" | sha256sum --check
          mkdir -p "$GANTRY_CACHE/suites/prebuilt"
          tar -xzf "$RUNNER_TEMP/prebuilt.tar.gz" -C "$GANTRY_CACHE/suites/prebuilt"
      - run: cargo build --locked --workspace --bins
      - run: tests/compat/suites/run gantry ${{ matrix.suite }}

  # The compatibility page lists both, and `make compat` runs neither.
  clients:
    name: The C++ client and Apache's proxy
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
      - run: tests/setup compat
      - run: tests/compat/build languages-python
      - run: make compat ONLY='test(/^languages::.*_serves_/)'
        env:
          LANGUAGES_CLIENT: python
      # docs/internals/compatibility-tests.md explains the exception.
      - if: ${{ !cancelled() }}
        run: GANTRY_BIN=target/debug/gantry tests/compat/reference/proxy --except simple-invisible-over

  # A check that passes against a stub proves nothing about Gantry.
  self-test:
    name: Java checks against stubs
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: tests/setup compat
      - run: tests/compat/clients/run --self-test --client all --group all
      - if: ${{ !cancelled() }}
        run: tests/compat/grpc/run --self-test --extended
      - if: ${{ !cancelled() }}
        run: |
          tests/compat/security/certs "$RUNNER_TEMP/certs"
          tests/compat/security/run --self-test --certs "$RUNNER_TEMP/certs"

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
