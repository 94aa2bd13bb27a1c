# Starts and stops the servers for `check` and `bars`. Sourced, not run.
#   GANTRY_BIN  the command gantry (default: target/$profile/gantry in the repository)
#   PROXY_BIN, LOAD_BIN  default: gantry-proxy and examples/load beside it
# Everything runs in a loopback-only network namespace, because ports are fixed and Java's proxy listens on all addresses.
set -euo pipefail
if [ -z "${GRPC_ISOLATED:-}" ]; then
  : "${GANTRY_BIN:=$here/../../../target/$profile/gantry}"
  [ -x "$GANTRY_BIN" ] || { echo "$GANTRY_BIN is missing; build it, or set GANTRY_BIN" >&2; exit 2; }
  GANTRY_BIN=$(realpath "$GANTRY_BIN") GRPC_ISOLATED=1 exec unshare --map-root-user --net "$0" "$@"
fi
ip link set lo up
: "${PROXY_BIN:=$(dirname "$GANTRY_BIN")/gantry-proxy}" "${LOAD_BIN:=$(dirname "$GANTRY_BIN")/examples/load}"
out=$(mktemp -d -t gantry-grpc-XXXXXX) namesrv=127.0.0.1:9876 endpoint=127.0.0.1:8081
echo "127.0.0.1 localhost $(hostname)" > "$out/hosts"
export JAVA_TOOL_OPTIONS=-Djdk.net.hosts.file=$out/hosts ACCEPTANCE_TMP=$out/checks WORK=$out/java
# The control socket of gantry up is named after a port, which clusters in other network namespaces use too.
export TMPDIR=$out

stop() {
  [ ! -d "$WORK" ] || "$here/../reference/cluster" down
  jobs -p | xargs -r kill 2> /dev/null || :
  wait
  find "$out" -name commitlog -prune -exec rm -r {} +
}
trap 'status=$?; stop; if [ $status = 0 ]; then rm -r "$out"; else echo "logs: $out" >&2; fi' EXIT

# wait_until COMMAND...
wait_until() {
  local end=$((SECONDS + 120))
  until "$@" > "$out/waiting" 2>&1; do
    [ $SECONDS -lt $end ] || { echo "gave up waiting for: $*" >&2; tail -n 20 "$out/waiting" "$out"/*.log >&2; exit 1; }
    sleep 0.2
  done
}

# start_gantry MANIFEST [OPTIONS]
start_gantry() {
  rm -rf "$out/data" "$out/cluster.log"
  "$GANTRY_BIN" up "$@" --data "$out/data" --output json > "$out/cluster.log" 2>&1 &
  wait_until grep cluster_ready "$out/cluster.log"
}

# Sets $proxy to its pid.
start_proxy() {
  rm -f "$out/proxy.log"
  "$PROXY_BIN" --set namesrvAddr=$namesrv > "$out/proxy.log" 2>&1 &
  proxy=$!
  wait_until grep 'proxy ready' "$out/proxy.log"
}

# owner PORT: prints the pid of the process that listens there.
owner() { ss -Hltnp "sport = :$1" | grep -oPm1 'pid=\K\d+'; }

# failovers N: kills the master N times under load, and waits for the group to recover between kills.
failovers() {
  start_gantry "$here/failover.yaml"
  start_proxy
  "$GANTRY_BIN" topic create Ledger -n $namesrv > /dev/null
  master() { grep 'master found' "$out/proxy.log" | tail -n 1 | grep -oP '127.0.0.1:\K\d+'; }
  has_moved() { [ "$(master)" != "$1" ]; }
  echo -n "$1 failovers: "
  for _ in $(seq "$1"); do
    wait_until "$GANTRY_BIN" status -n $namesrv
    sleep 1.5
    port=$(master)
    kill -9 "$(owner "$port")"
    wait_until has_moved "$port"
    wait_until owner "$port"
  done | "$LOAD_BIN" $endpoint "$proxy" ledger
}
