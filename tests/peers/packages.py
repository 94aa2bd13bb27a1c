"""The peers' programs, fetched from their registries into the cache on first use."""

import os
import shutil
import subprocess
from pathlib import Path

CACHE = Path(os.environ.get("GANTRY_CACHE") or Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "gantry").resolve() / "peers"
VERSIONS = {"rocketmq": "5.5.0", "kafka": "4.4.0", "nats-server": "2.15.3", "nats": "0.5.0", "jnats": "2.26.4", "rocketmq-broker": "1.0.0",
            # The version that RocketMQ's Netty was built with.
            "boringssl": "2.0.74.Final"}
GO_PACKAGES = {"nats-server": "github.com/nats-io/nats-server/v2", "nats": "github.com/nats-io/natscli/nats"}


def class_path(name):
    folder = CACHE / f"{name}-{VERSIONS[name]}"
    if not (folder / "lib").exists():
        fetch(name, ["mvn", "-q", "-B", "-f", Path(__file__).with_name("pom.xml"), "-P", name, f"-Dpeer={VERSIONS[name]}",
                     f"-Dfolder={folder}", f"-DoutputDirectory={folder}/part", "-DincludeScope=runtime",
                     "dependency:copy-dependencies"])
        (folder / "part").rename(folder / "lib")
    return f"{folder}/lib/*"


def go_program(name):
    program = CACHE / f"{name}-{VERSIONS[name]}" / "bin" / name
    if not program.exists():
        fetch(name, ["go", "install", f"{GO_PACKAGES[name]}@v{VERSIONS[name]}"], GOBIN=str(program.parent), CGO_ENABLED="0")
    return program


def rust_program(crate, name):
    root = CACHE / f"{crate}-{VERSIONS[crate]}"
    if not (root / "bin" / name).exists():
        fetch(crate, ["cargo", "install", "--locked", "--root", root, f"{crate}@{VERSIONS[crate]}"])
    return root / "bin" / name


def fetch(name, command, **variables):
    if not shutil.which(command[0]):
        raise RuntimeError(f"fetching {name} needs {command[0]}; install it, or choose other --sides")
    print(f"fetching {name} {VERSIONS[name]}", flush=True)
    subprocess.run(command, check=True, env=os.environ | variables)
