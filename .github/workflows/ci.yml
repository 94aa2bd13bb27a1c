name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # by release.yml

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [test, e2e, compat]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # Steps run as root on Debian, whose packages tests/setup installs. The tests create namespaces and cgroups and
    # need ::1. /tmp is a volume because the nodes of tests/kube store their containers there. The runner's /usr is
    # mounted to free disk space.
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --init --volume /tmp --volume /usr:/runner/usr --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      # The tests of memory limits create cgroups. With cgroup v2, their parent must have no processes of its own.
      - if: matrix.part == 'compat'
        working-directory: /sys/fs/cgroup
        run: |
          mkdir job
          until echo +memory > cgroup.subtree_control; do
            while read -r id; do echo "$id" > job/cgroup.procs || true; done < cgroup.procs
          done
        timeout-minutes: 1
      - run: .ci/run ${{ matrix.part }}
