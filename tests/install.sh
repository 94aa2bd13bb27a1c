# Download and progress helpers for tests/setup and tests/kube. Sourced; the caller sets $log.

failed=
# missing WHAT REMEDY: reports a missing prerequisite and sets $failed. It does not exit, so that one run lists them all.
missing() { echo "missing: $1. install with: $2" >&2; failed=1; }

# step TITLE COMMAND...: runs COMMAND with its output in $log. Prints a dot every five seconds, and the log's end on failure.
step() {
  local title=$1 start=$SECONDS status; shift
  printf 'setup: %s ' "$title" >&2
  # `read` returns more than 128 when it times out, and may then have consumed input. It therefore only waits for the pipe to
  # close, and the status takes another descriptor.
  status=$({ { "$@" >"$log" 2>&1 7>&- && echo 0 >&7 || echo $? >&7; } |
    until read -rt 5; [ $? -le 128 ]; do printf . >&2; done; } 7>&1)
  if [ "$status" = 0 ]; then echo " $((SECONDS - start)) s" >&2; else { echo " failed:"; tail -n 15 "$log"; } >&2; fi
  return "${status:-1}"
}

# from_conda DIRECTORY PACKAGE=VERSION... -- PROGRAM...: copies prebuilt programs of conda-forge. Fails without micromamba.
from_conda() (
  to=$1 specs=(); shift
  while [ "$1" != -- ]; do specs+=("$1"); shift; done; shift
  command -v micromamba >/dev/null || exit
  work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT
  micromamba create --yes --no-deps --override-channels --channel conda-forge --prefix "$work/env" "${specs[@]}" || exit
  for program; do install "$work/env/bin/$program" "$to" || exit; done
)

# from_debian DIRECTORY PROGRAM PACKAGE: copies one program out of a Debian package, with the shared libraries that the system
# lacks. No package is installed, so no service is started or enabled.
from_debian() (
  work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT
  cd "$work" && mkdir -p lists/partial || exit
  package=$3 files=$1/../libexec/$2
  download() {
    "$@" install --simulate --no-install-recommends "$package" | awk '/^Inst lib/ && !/^Inst libjs/ { print $2 }' |
      xargs "$@" download "$package"
  }
  # Private package lists need no privileges, and the system's may be empty or out of date.
  apt=(apt-get -o "Dir::State::lists=$work/lists" -o "Dir::Cache=$work")
  download apt-get || { rm -f ./*.deb; "${apt[@]}" update; download "${apt[@]}"; } || exit
  for archive in ./*.deb; do dpkg-deb --extract "$archive" root || exit; done
  program=$(find root -path "*bin/$2" | head -n 1)
  # The wrapper needs bash and this host's paths, so a program without extra libraries gets none: it may go into an image.
  [ -n "$(find root -name 'lib*.so.*')" ] || { install "$program" "$1"; exit; }
  install -D "$program" "$files/$2" && find root -name 'lib*.so.*' -exec cp -Pt "$files" {} + || exit
  printf '#!/usr/bin/env bash\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "$files" "$files/$2" > wrapper && install wrapper "$1/$2"
)

# recent_go ARGUMENTS...: Go 1.24 or newer, which Helm and Kubernetes need. Debian 12 has 1.19, which cannot switch toolchains
# by itself but can download one as a module.
recent_go() (
  export CGO_ENABLED=0
  [ "$(go env GOVERSION | sed 's/^go1\.\([0-9]*\).*/\1/')" -lt 24 ] || exec go "$@"
  toolchain=golang.org/toolchain@v0.0.1-go1.24.9.linux-$(go env GOARCH)
  (cd / && go mod download "$toolchain") || exit
  export GOROOT; GOROOT=$(go env GOMODCACHE)/$toolchain
  chmod -R +x "$GOROOT/bin" "$GOROOT/pkg/tool" && exec "$GOROOT/bin/go" "$@"
)
