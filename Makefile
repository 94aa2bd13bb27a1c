# Each target first calls tests/setup, which installs what it needs. docs/internals/testing.md describes the test targets.
.PHONY: run test compat check lint fix counts bench e2e timed fuzz sim chaos registry images deploy dist generate

GANTRY_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/gantry
export PATH := $(GANTRY_CACHE)/bin:$(PATH):/usr/sbin:/sbin:/usr/local/go/bin
TARGET = $(abspath $(or $(CARGO_TARGET_DIR),target))

VERSION_OF_CRATES = $(shell bash -c '. deploy/project.sh && echo $$version')
# The package in cli/ is called gantry.
PACKAGE = $(CRATE:cli=gantry)
# The package `features` gives one crate the dependencies of the workspace's test build, so none is compiled again.
# The version distinguishes our `console` from the dependency of that name.
PACKAGES = $(if $(CRATE),--package features --package '$(PACKAGE)@$(VERSION_OF_CRATES)',--workspace)
FORMAT = cargo fmt $(if $(CRATE),--package '$(PACKAGE)',--all)
# The programs that tests start. Naming an example also makes Cargo enable the features of the test build.
PROGRAMS = cargo build --workspace --bins --example load
# Cargo builds only the programs of the selected packages, but the crate `tests` starts them all.
PROGRAMS_OF_CRATE = $(if $(filter tests,$(CRATE)),$(PROGRAMS))
NEXTEST = $(GANTRY_CACHE)/bin/cargo-nextest nextest run $(PACKAGES)
# The filter goes through the environment, so that it may contain quotes.
export ONLY
SELECTED = $(NEXTEST) --ignore-default-filter --filterset "($$ONLY) - binary(e2e)" $(ARGS)

# Only with the Rust version that CI uses: the lints of a newer clippy must not fail a user's `make lint`.
DENY_WARNINGS = $(if $(filter 1.95.%,$(shell cargo --version)),-D warnings)

MANIFEST = deploy/quickstart.yaml

run: ## a local cluster; MANIFEST=FILE for another than the quickstart, ARGS=... for options of gantry up; Ctrl-C stops it
	@test -r '$(MANIFEST)' || { echo 'MANIFEST=$(MANIFEST): cannot read this file; examples are in deploy/' >&2; exit 2; }
	@tests/setup run
	@echo 'This build is unoptimised. For a fast one, run: cargo install --locked --path cli'
	cargo run --profile quick --package gantry -- up '$(MANIFEST)' $(ARGS)

test: ## every test that needs only Rust; CRATE=store builds and tests one crate, ONLY='test(NAME)' selects tests, ARGS=--lib one binary
	@tests/setup test
	$(PROGRAMS_OF_CRATE)
ifdef ONLY
	$(SELECTED)
else
	@tests/disk-space
	tests/without-tools $(NEXTEST) $(ARGS)
endif

compat: ## the tests with outside clients and tools, which it installs; CRATE, ONLY and ARGS as for make test
	@tests/setup compat
	$(PROGRAMS_OF_CRATE)
ifdef ONLY
	$(SELECTED)
else
	@tests/disk-space
	$(NEXTEST) --ignore-default-filter --filterset 'not default() - binary(e2e)' $(ARGS)
endif

check: ## formatting, lints, layering; never writes
	@$(MAKE) --no-print-directory lint
	$(GANTRY_CACHE)/bin/cargo-nextest nextest run --workspace --test repo --filterset 'test(/^layers::/)'

lint: ## the linters of all languages; CRATE=store runs those of Rust on one crate
	@tests/setup check
	$(FORMAT) --check
	tests/features/check
	cargo clippy $(PACKAGES) --all-targets -- $(DENY_WARNINGS)
ifndef CRATE
	cargo deny --log-level error check bans licenses sources
	tests/lint
endif

fix: ## formats, and applies clippy's suggestions; CRATE as for make lint
	@tests/setup check
	cargo clippy $(PACKAGES) --all-targets --fix --allow-dirty --allow-staged
	$(FORMAT)

counts: ## the broker's instructions per send, pull and pop; fails if a count exceeds its threshold
	@tests/setup counts
	cargo build --release --package broker
	$(PROGRAMS)
	$(TARGET)/debug/gantry bench instructions --check crates/bench/bars.json --servers $(TARGET)/release $(ARGS)

bench: ## the timed benchmarks and the instruction counts, with their report; builds all servers as for a release
	@tests/setup counts
	cargo build --release --package broker
	cargo run --release --bin gantry -- bench all --check crates/bench/bars.json --servers $(TARGET)/release

e2e: ## the scenarios on a real Kubernetes on this host; E2E=name for one, E2E_KEEP=1 leaves it up
	@tests/kube/kube can
	@tests/setup e2e
	$(PROGRAMS)
	cargo test --workspace --test e2e

timed: ## the tests with upper bounds on time, one at a time; needs a quiet machine
	@tests/setup compat
	cargo build --release --package gateway --package broker
	TIMED=1 \
	  GANTRY_GATEWAY=$(TARGET)/release/gantry-gateway \
	  GANTRY_BROKER=$(TARGET)/release/gantry-broker \
	  $(NEXTEST) --profile timed --run-ignored all --filterset "$${ONLY:-all()}"

sim: ## the simulations of failover and of the archive with many new seeds; SEED=N for the first one
	@PART=simulations tests/chaos $(ARGS)

fuzz: ## every decoder with many new inputs; SEED=N repeats a run
	@PART=fuzz tests/chaos $(ARGS)

chaos: ## the fault tests, simulations, models and fuzz targets with a new seed, then long e2e runs; takes hours; SEED=N, PART=NAME, ONLY=FILTER
	@tests/chaos $(ARGS)

registry: ## make deploy and the steps of a release, against local registries and a real Kubernetes
	@tests/kube/kube can
	@tests/setup e2e
	@tests/setup registry
	tests/deploy/release
	tests/deploy/install

images: ## one image per component, as archives in target/images
	@tests/setup images
	deploy/images

deploy: ## builds and pushes the images, and installs the operator in the current context; REGISTRY=HOST/PATH, ARGS=... for options of Helm
	@tests/setup deploy
	@deploy/install $(ARGS)

dist: ## packages in target/dist: the command as a tarball and for Debian, the charts as archives
	@tests/setup dist
	deploy/packages

generate: ## the definitions of the kinds and their references; the page on troubleshooting; charts and deploy/kubernetes
	@tests/setup generate
	@mkdir -p target
	$(PROGRAMS) --examples
	$(TARGET)/debug/examples/definition > target/definition.yaml
	mv target/definition.yaml crates/manifest/crds/rocketmqclusters.yaml
	$(TARGET)/debug/examples/reference > target/page.md
	mv target/page.md docs/reference/manifest.md
	$(TARGET)/debug/examples/definition documents > target/definition.yaml
	mv target/definition.yaml crates/manifest/crds/documents.yaml
	$(TARGET)/debug/examples/reference documents > target/page.md
	mv target/page.md docs/reference/custom-resources.md
	$(TARGET)/debug/examples/settings_reference > target/page.md
	mv target/page.md docs/reference/settings.md
	$(TARGET)/debug/examples/troubleshooting > target/page.md
	mv target/page.md docs/troubleshooting.md
	$(TARGET)/debug/gantry reference > target/page.md
	mv target/page.md docs/reference/cli.md
	$(TARGET)/debug/examples/generate > target/v2.rs
	mv target/v2.rs proxy/src/v2.rs
	charts/generate
