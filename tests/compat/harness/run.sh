# The common part of the `run` scripts of clients, grpc and security. Sourced, not run.
# Each run has its own directory. It is retained after a failure, or if $ACCEPTANCE_TMP is set, which then contains it.
set -euo pipefail
[ -z "${ACCEPTANCE_TMP:-}" ] || mkdir -p "$ACCEPTANCE_TMP"
work=$(mktemp -d -p "${ACCEPTANCE_TMP:-${TMPDIR:-/tmp}}" gantry-checks-XXXXXX)
trap '[ -n "${ACCEPTANCE_TMP:-}" ] || [ $status != 0 ] || rm -rf "$work"' EXIT
status=0 list='' selftest='' args=() launcher=()
jvm=(-Xmx1g -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Duser.home="$work/home" -Drocketmq.client.localOffsetStoreDir="$work/offsets"
  -Drocketmq.client.logRoot="$work/logs" -Drocketmq.client.logLevel=ERROR -Drocketmq.log.root="$work/logs")

usage() { sed -n '/^# usage/,/^here/{/^here/d;s/^# //;p}' "$0" >&2; exit 2; }

# parse PATTERN ARGUMENT...: PATTERN matches the suite's own options that take a value. Fills $args, which go to Main,
# and $option.
declare -A option=()
parse() {
  local own="^--($1|namesrv|only|except|json|width)\$"
  shift
  while [ $# -gt 0 ]; do
    case $1 in
      --list) list=1 args+=("$1") ;;
      --self-test) selftest=1 ;;
      --extended | --accept-java) args+=("$1") ;;
      *)
        [[ $1 =~ $own && $# -gt 1 ]] || usage
        option[${1#--}]=$2
        [ "$1" = --client ] || args+=("$1" "$2")
        shift ;;
    esac
    shift
  done
  [ -n "$list$selftest${option[namesrv]:-}" ] || usage
  [ -z "${option[json]:-}" ] || : > "${option[json]}"
}

# checks DIRECTORY [ARGUMENT...]: runs Main from the directory's classes and lib; in a self-test, once per mode of the stub.
checks() {
  local mode modes=('')
  [ -z "$selftest" ] || modes=(error routed yes)
  for mode in "${modes[@]}"; do
    "${launcher[@]}" java "${jvm[@]}" -cp "$1/classes:$1/lib/*" acceptance.Main "${args[@]}" "${@:2}" ${mode:+--self-test "$mode"} 2>> "$work/stderr" |
      tee -a "$work/stdout" | sed -u '/^[0-9]* passed, [0-9]* failed$/d' || { status=1; tail -n 5 "$work/stderr" >&2; }
  done
}

# Prints the totals of all calls of `checks`, and exits.
finish() {
  [ $status = 0 ] || echo "logs: $work" >&2
  [ -n "$list" ] || awk '/^[0-9]+ passed, [0-9]+ failed$/ { p += $1; f += $3 } END { print p + 0 " passed, " f + 0 " failed" }' "$work/stdout"
  exit $status
}
