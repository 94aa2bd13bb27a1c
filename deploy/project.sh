# What the scripts of this directory know about the project. Sourced, in the root of the repository.

# Pinned tools come first, as in the Makefile.
PATH=${GANTRY_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/gantry}/bin:$PATH
version=$(sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
binaries=(gantry-broker gantry-namesrv gantry-controller gantry-proxy gantry-gateway gantry-operator gantry)
# Each binary has an image of its name. The development image runs the binary `gantry`.
images=("${binaries[@]}" gantry-dev)
binary_of() { echo "${1%-dev}"; }

die() { echo "${0##*/}: $*" >&2; exit 1; }
have() { command -v "$1" >/dev/null 2>&1; }

# architecture [BINARY]: prints the architecture of this host or of a binary, as images and Kubernetes name it.
architecture() {
  local machine
  if [ $# = 0 ]; then machine=$(uname -m); else machine=$(LC_ALL=C readelf -h "$1" | sed -n 's/^ *Machine: *//p'); fi
  case ${machine,,} in *x86?64) echo amd64 ;; aarch64) echo arm64 ;; *) uname -m ;; esac
}

# static_flags DIRECTORY: sets the array `flags` to rustc's flags for a static binary. They name an object file, which it
# compiles into DIRECTORY.
static_flags() {
  local object
  # Cargo tracks the flags but not the file, so the name must change with the source.
  object=$(realpath -m "$1")/builtin-nss-$(sha256sum deploy/builtin-nss.c | cut -c1-12).o
  mkdir -p "$1"
  cc -c -O2 -fPIC -Wall -o "$object" deploy/builtin-nss.c
  # The object follows rustc's libraries on the linker's command line, so libc must be searched again.
  flags=(-Ctarget-feature=+crt-static "-Clink-arg=$object" -Clink-arg=-l:libc.a)
}

# builder: prints the program that builds images: $BUILDER, or the first one that works.
builder() {
  local name
  for name in ${BUILDER:-docker podman buildah}; do
    case $name in
      docker) if have docker && docker buildx version >/dev/null 2>&1 && docker info >/dev/null 2>&1; then echo docker; return; fi ;;
      podman | buildah) if have "$name"; then echo "$name"; return; fi ;;
      *) die "BUILDER=$name: use docker, podman or buildah" ;;
    esac
  done
  die "no image builder works (tried ${BUILDER:-docker podman buildah}): start Docker with buildx, or run apt-get install buildah"
}
# Buildah keeps its images in the caller's temporary directory $work, with the one driver that works on every file system.
private_buildah() { buildah --storage-driver vfs --root "$work/store" --runroot "$work/run" "$@"; }

# crates [CARGO_TREE_OPTION...]: prints `BINARY CRATE VERSION LICENSE` for each crate that is linked into each binary.
# The binaries are built together and so share features: the tree of one package alone would miss crates.
crates() {
  local binary packages=()
  for binary in "${binaries[@]}"; do packages+=(--package "${binary#gantry-}"); done
  cargo tree --locked --quiet "${packages[@]}" --edges normal,no-proc-macro --no-dedupe --prefix depth --format ' {p} {l}' "$@" |
    awk '$1 == 0 { binary = $2 == "gantry" ? $2 : "gantry-" $2 }
      NF { sub(/ \(\/.*\) /, " "); $1 = binary; $3 = substr($3, 2); if (!seen[$0]++) print }' | LC_ALL=C sort
}
