# Fault injection. Only the deletion of a node uses the API server, because a test may have stopped it.

node_link() { # N down|up|drop|pass|delete|rejoin
  [[ $# = 2 && $2 =~ ^(down|up|drop|pass|delete|rejoin)$ ]] || die "usage: kube node N down|up|drop|pass|delete|rejoin"
  [ -d "$run/node$1" ] || die "node $1: no such node; there are $(nodes | tr '\n' ' ')"
  case $2 in
    drop) drop_rules "$1" -I; echo $((${EPOCHREALTIME/[.,]/} / 1000)) ;;
    pass) drop_rules "$1" -D ;;
    delete) drop_rules "$1" -I; kubectl delete node "node$1" ;;
    # A kubelet registers its node only when it starts.
    rejoin) stop "kubelet-$1"; drop_rules "$1" -D; kubelet_up "$1"; wait_for "node $1" 120 all_nodes_ready "$(cat "$run/nodes")" ;;
    *) in_network control ip link set "node$1" "$2" ;;
  esac
}
# drop_rules N -I|-D: ARP still works. Without it, peers would soon get "no route to host", which a cloud network does not send.
drop_rules() {
  in_network "node$1" iptables-restore --wait --noflush <<R
*raw
$2 PREROUTING -i eth0 -j DROP
COMMIT
*mangle
$2 POSTROUTING -o eth0 -j DROP
COMMIT
R
}

api() {
  case ${1:-} in
    stop) stop kube-apiserver ;;
    start) [ -f "$run/pid/kube-apiserver" ] || apiserver_up ;;
    *) die "usage: kube api stop|start" ;;
  esac
}

# A server that has exited would reject queries at once, and so hide a caller that waits for a lookup.
dns() {
  case ${1:-} in
    stop) kill -STOP "$(cat "$run/pid/coredns")" ;;
    start) kill -CONT "$(cat "$run/pid/coredns")" ;;
    *) die "usage: kube dns stop|start" ;;
  esac
}

run_in() { # N|control COMMAND...
  [ $# -ge 2 ] || die "usage: kube in N|control COMMAND"
  local network=$1; shift
  if [ "$network" = control ]; then in_network control "$@"; else in_network "node$network" "$@"; fi
}

# container NAMESPACE POD CONTAINER: prints the pid of its process, its node and its id. CONTAINER may be empty if the pod has only one.
container() {
  local i id filter="labels.\"io.kubernetes.pod.namespace\"==$1,labels.\"io.kubernetes.pod.name\"==$2,labels.\"io.cri-containerd.kind\"==container"
  [ -z "$3" ] || filter="$filter,labels.\"io.kubernetes.container.name\"==$3"
  for i in $(nodes); do
    for id in $(on_containerd "$i" containers ls -q "$filter"); do
      on_containerd "$i" tasks ls | awk -v id="$id" -v node="$i" '$1 == id && $3 == "RUNNING" {print $2, node, id}'
    done
  done
}
# options ARGUMENT...: parses the namespace, signal, pod and container.
options() {
  namespace=default signal=KILL
  while getopts n:s: option; do
    case $option in n) namespace=$OPTARG ;; s) signal=$OPTARG ;; *) die "usage: kube pid|kill [-n NAMESPACE] [-s SIGNAL] POD [CONTAINER]" ;; esac
  done
  shift $((OPTIND - 1))
  pod=${1:-} name=${2:-}
  [ -n "$pod" ] || die "which pod? kube pid|kill [-n NAMESPACE] [-s SIGNAL] POD [CONTAINER]"
}
# only_container ARGUMENT...: prints the line of `container` for the one that the options select.
only_container() {
  local found; options "$@"
  found=$(container "$namespace" "$pod" "$name")
  case $(echo "$found" | grep -c .) in
    0) die "pod $namespace/$pod has no running container ${name:+named $name}" ;;
    1) echo "$found" ;;
    *) die "pod $namespace/$pod has several containers: name one" ;;
  esac
}
container_pid() { only_container "$@" | cut -d' ' -f1; }
container_kill() { local pid; pid=$(container_pid "$@"); options "$@"; kill -s "$signal" "$pid"; }

container_exec() { # NAMESPACE POD COMMAND...
  [ $# -ge 3 ] || die "usage: kube exec NAMESPACE POD COMMAND..."
  local found node id
  found=$(only_container -n "$1" "$2" </dev/null)
  read -r _ node id <<<"$found"
  on_containerd "$node" tasks exec --exec-id "exec-$$" --fifo-dir "$run/node$node/fifo" "$id" "${@:3}"
}

copy_logs() { # NAMESPACE DIRECTORY
  [ $# = 2 ] || die "usage: kube logs NAMESPACE DIRECTORY"
  mkdir -p "$2"
  find "$run"/node*/logs -mindepth 1 -maxdepth 1 -name "$1_*" -exec cp -r -t "$2" {} +
}
