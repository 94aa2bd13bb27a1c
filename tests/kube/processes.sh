# Process management and cleanup of the host. All containers, shims and daemons run in one cgroup tree, so that shutdown
# finds every process, including orphans.

# tracking: prints the cgroup hierarchy that tracks the daemons. With v1 any would work; `memory` also reports their usage.
tracking() { if [ -f /sys/fs/cgroup/cgroup.controllers ]; then echo /sys/fs/cgroup; else echo /sys/fs/cgroup/memory; fi; }
# hierarchies: prints the hierarchies that runc uses: the unified one of cgroup v2, or all of v1 (some have symlinked aliases).
hierarchies() {
  local dir
  if [ -f /sys/fs/cgroup/cgroup.controllers ]; then echo /sys/fs/cgroup; return; fi
  for dir in /sys/fs/cgroup/*/; do [ ! -f "$dir/cgroup.procs" ] || echo "${dir%/}"; done
}

# make_group NAME: creates the cgroup gantry-kube/NAME in every hierarchy, and prepares it for child cgroups.
make_group() {
  local dir above part
  for dir in $(hierarchies); do
    above=$dir
    for part in gantry-kube "$1"; do
      if [ -f /sys/fs/cgroup/cgroup.controllers ]; then hand_on_controllers "$above"; fi
      mkdir -p "$above/$part"
      if [ -f "$above/cpuset.mems" ] && [ ! -f /sys/fs/cgroup/cgroup.controllers ]; then # v1: a new cpuset is empty
        cat "$above/cpuset.cpus" >"$above/$part/cpuset.cpus"
        cat "$above/cpuset.mems" >"$above/$part/cpuset.mems"
      fi
      above=$above/$part
    done
    # All pods together would otherwise get the CPU share of one daemon, and their clients would time out while daemons are busy.
    [ ! -f "$dir/gantry-kube/cpu.shares" ] || echo 8192 >"$dir/gantry-kube/cpu.shares" # v1
    [ ! -f "$dir/gantry-kube/cpu.weight" ] || echo 800 >"$dir/gantry-kube/cpu.weight" # v2
  done
}
# v2: a parent cgroup must delegate controllers to its children, and can do so only if it has no processes. A container's
# root cgroup has processes, so they are moved to a sibling of our cgroup.
hand_on_controllers() {
  local controllers
  controllers=$(sed -E 's/[^ ]+/+&/g' "$1/cgroup.controllers")
  # A process may fork while it is moved, so this takes several attempts.
  for _ in $(seq 100); do
    # One write, which fails as a whole. `cpu` alone is accepted despite processes, and then no child can have any.
    if vacate "$1" && echo "$controllers" 2>/dev/null >"$1/cgroup.subtree_control"; then return; fi
    sleep 0.05
  done
  die "cannot write '$controllers' to $1/cgroup.subtree_control: run as root on a host, or in a privileged container"
}
# vacate CGROUP: moves its processes into a child, and succeeds if none remain.
vacate() {
  local pid
  # Only the host's root cgroup has no type. It may keep its processes.
  [ -f "$1/cgroup.type" ] || return 0
  # The file must be read, because its size is always 0.
  for pid in $(<"$1/cgroup.procs"); do
    [ -d "$1/before-gantry-kube" ] || mkdir "$1/before-gantry-kube"
    echo "$pid" 2>/dev/null >"$1/before-gantry-kube/cgroup.procs" || true # it may have exited
  done
  [ -z "$(<"$1/cgroup.procs")" ]
}

# start NAME GROUP NETWORK COMMAND...: starts a daemon in a cgroup and a network namespace. NAME names its log and pid files.
start() {
  local name=$1 group=$2 network=$3; shift 3
  mkdir -p "$(tracking)/gantry-kube/$group"
  ( exec 9>&-; echo $BASHPID >"$(tracking)/gantry-kube/$group/cgroup.procs"
    # A dozen Go daemons share few cores: one thread each and fewer garbage collections cost far less CPU time.
    export GOMAXPROCS=1 GOGC=400 GOMEMLIMIT=1GiB
    exec setsid nsenter --net="/run/netns/gantry-$network" "$@" ) >>"$run/log/$name.log" 2>&1 </dev/null &
  echo $! >"$run/pid/$name"
  disown # suppresses the shell's message when the daemon is killed
}
# stop NAME: kills one daemon immediately, to simulate a crash.
stop() {
  local pid; pid=$(cat "$run/pid/$1" 2>/dev/null) || return 0
  rm -f "$run/pid/$1"
  kill -9 "$pid" 2>/dev/null || true
  wait_for "the end of $1" 30 ended "$pid"
}
ended() { ! grep -qs '^State:[[:space:]]*[^ZX]' "/proc/$1/status"; }

# A cgroup may be removed during the search, which must not hide the processes of the others.
group_pids() { find "$(tracking)/gantry-kube" -name cgroup.procs -exec cat {} + 2>/dev/null || true; }

processes_down() {
  local dir pids group
  for _ in $(seq 1200); do
    pids=$(group_pids)
    [ -n "$pids" ] || break
    kill -9 $pids 2>/dev/null || true # some may have exited already
    sleep 0.05
  done
  [ -z "$(group_pids)" ] || die "down: processes $(group_pids | tr '\n' ' ')do not end"
  for dir in $(hierarchies); do
    [ -d "$dir/gantry-kube" ] || continue
    find "$dir/gantry-kube" -depth -type d | while read -r group; do
      for _ in $(seq 100); do rmdir "$group" 2>/dev/null && break; sleep 0.02; done # the cgroup stays busy briefly after its last process exits
    done
  done
}

network_down() {
  local n
  ip link del gantry0 2>/dev/null || true
  for n in $(ip netns list 2>/dev/null | sed -n 's/^\(gantry-[a-z0-9]*\).*/\1/p'); do ip netns del "$n"; done
  # Remove the mount that the first `ip netns add` on a host creates.
  if grep -qsx /run/netns "$run/made" && [ -d /run/netns ] && [ -z "$(ls -A /run/netns)" ]; then
    umount /run/netns 2>/dev/null || true # not a mount point on every host
    rmdir /run/netns
  fi
}

mounts_down() {
  local m
  awk -v under="$run/" 'index($2, under) == 1 {print $2}' /proc/mounts | sort -r | while read -r m; do umount -l "$m" 2>/dev/null || true; done
}

# Host state to restore: the kernel parameters that the kubelet sets, and the fixed paths that the daemons write to.
tunables="vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes"
keep_tunables() {
  local t
  mkdir -p "$run/tunables"
  for t in $tunables; do cat "/proc/sys/$t" >"$run/tunables/${t//\//.}"; done
  for t in /run/netns /run/containerd /var/lib/cni /var/lib/kubelet /var/log/containers; do [ -e $t ] || echo $t >>"$run/made"; done
}
strays_down() {
  local t f
  for t in $tunables; do
    f=$run/tunables/${t//\//.}
    if [ -f "$f" ]; then cat "$f" >"/proc/sys/$t" 2>/dev/null || true; fi
  done
  for f in "$run"/node*/state/io.containerd.runtime.v2.task/k8s.io/*/address; do
    [ ! -f "$f" ] || rm -f "$(sed 's#^unix://##' "$f")"
  done
  [ ! -d /var/log/containers ] || find /var/log/containers -lname "$run/*" -delete
  [ ! -d /var/lib/cni/results ] || { grep -rlF "$run/" /var/lib/cni/results || true; } | xargs -r rm -f
  # Remove the directories that the cluster created, if they contain only stale kubelet sockets.
  if [ -f "$run/made" ]; then
    while read -r t; do
      [ -d "$t" ] || continue
      find "$t" -type s -delete
      rm -f "$t/device-plugins/kubelet_internal_checkpoint"
      find "$t" -depth -type d -empty -delete
    done <"$run/made"
  fi
}

memory() {
  local dir
  for dir in control $(nodes | sed 's/^/node/'); do
    dir=$(tracking)/gantry-kube/$dir
    printf '%s %s MiB\n' "$(basename "$dir")" "$(find "$dir" -name cgroup.procs -exec cat {} + | while read -r p; do
      awk '/^Pss:/ {print $2}' "/proc/$p/smaps_rollup" 2>/dev/null; done | awk '{s += $1} END {print int(s / 1024)}')"
  done
}
