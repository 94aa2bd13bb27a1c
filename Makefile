# Each target first calls tests/setup, which installs what it needs. docs/internals/testing.md describes the test targets.
.PHONY: run test compat check lint fix bench e2e timed fuzz sim chaos registry images deploy dist generate

GANTRY_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/gantry
export PATH := $(GANTRY_CACHE)/bin:$(PATH):/usr/sbin:/sbin:/usr/local/go/bin
# Always the whole workspace: with --package, dependencies get other features and are compiled again.
NEXTEST = $(GANTRY_CACHE)/bin/cargo-nextest nextest run --workspace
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

test: ## every test that needs only Rust; ONLY='package(store)' runs the tests of a nextest filter instead
	@tests/setup test
ifdef ONLY
	$(SELECTED)
else
	cargo test --workspace --no-run
	out=$$(cargo test --workspace --doc 2>&1) || { echo "$$out"; exit 1; }
	@tests/disk-space
	tests/without-tools $(NEXTEST) $(ARGS)
endif

compat: ## the tests with outside clients and tools, which it installs; ONLY as for make test
	@tests/setup compat
ifdef ONLY
	$(SELECTED)
else
	@tests/disk-space
	$(NEXTEST) --ignore-default-filter --filterset 'not default() - binary(e2e)' $(ARGS)
endif

check: ## formatting, lints, layering; never writes
	@$(MAKE) --no-print-directory lint
	$(NEXTEST) --test repo --filterset 'test(/^layers::/)'

lint: ## the linters of all languages
	@tests/setup check
	cargo fmt --check
	cargo clippy --workspace --all-targets -- $(DENY_WARNINGS)
	cargo deny --log-level error check bans licenses sources
	tests/lint

fix: ## formats, and applies clippy's suggestions
	@tests/setup check
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo fmt

bench: ## the benchmarks with their report; fails if an instruction count exceeds its threshold
	@tests/setup run
	cargo run --release --bin gantry -- bench all --check crates/bench/bars.json

e2e: ## the scenarios on a real Kubernetes on this host; E2E=name for one, E2E_KEEP=1 leaves it up
	@tests/kube/kube can
	@tests/setup e2e
	cargo test --workspace --no-run
	cargo test --workspace --test e2e

timed: ## the tests with upper bounds on time, one at a time; needs a quiet machine
	@tests/setup test
	cargo build --release --package gateway --package broker
	TIMED=1 FAILOVER_TOPICS=50000 FAILOVER_GROUPS=100000 \
	  GANTRY_GATEWAY=$(abspath $(or $(CARGO_TARGET_DIR),target))/release/gantry-gateway \
	  GANTRY_BROKER=$(abspath $(or $(CARGO_TARGET_DIR),target))/release/gantry-broker \
	  $(NEXTEST) --profile timed --run-ignored all --filterset "$${ONLY:-all()}"

sim: ## the simulations of failover and of the archive with many seeds; SIM_SEEDS=N for another number, SIM_SEED=N replays one
	SIM_SEEDS=$${SIM_SEEDS:-20000} cargo test --workspace --test sim nothing_acknowledged -- --nocapture
	SIM_SEEDS=$${SIM_SEEDS:-10000} cargo test --workspace --test simulation nothing_acknowledged -- --nocapture

fuzz: ## ten minutes of every decoder
	FUZZ_SECONDS=600 cargo test --workspace --test fuzz -- --nocapture

CHAOS = $(NEXTEST) --profile chaos --run-ignored all --filterset
chaos: ## the fault tests and the models with many more faults and seeds, then the kills of e2e on release images; takes hours
	@tests/setup test
	WIRE_FRAMES=100000 CRASH_KILLS=200 REPLICATION_KILLS=30 SLAVE_FAULTS=10 MESSAGES=200000 CUTS=10 WAITING_KILLS=20 POP_KILLS=20 \
	  $(CHAOS) 'binary(system) & test(/^(wire|crash|replication|scheduled)::/)'
	FAILOVER_KILLS=50 FAILOVER_ROUNDS=5 FAILOVER_SWITCHOVERS=100 FAILOVER_TABLES=200 FAILOVER_FAULTS=150 FAILOVER_RATE=5000 \
	  FAILOVER_MESSAGES=3500 FAILOVER_USERS=200 $(CHAOS) 'binary(system) & test(/^failover::/) - test(/::upgrade::/)'
	ARCHIVE_KILLS=50 ARCHIVE_RESTORES=20 ARCHIVE_ROUND_TRIPS=20 ARCHIVE_OUTAGE_SECONDS=600 $(CHAOS) 'binary(system) & test(/^archive::/)'
	FLOOD_ROUNDS=50 $(CHAOS) 'binary(system) & test(/^tenants::flood::/)'
	STORAGE_FAULTS=150 $(CHAOS) 'binary(system) & test(/^failover::storage::/)'
	UPGRADE_FROM=$$(tests/released/build 1941b8b) $(CHAOS) 'binary(system) & test(/^failover::upgrade::/)'
	FEATURES_SEEDS=10000 LOST_MASTERS=20 POP_SEEDS=3000 $(CHAOS) 'binary_id(broker::it) & test(/^(features|lost_master|pop)::/)'
	tests/compat/build reference-server-4.9
	MIGRATE_FROM=5.3,4.9 MIGRATE_RATE=2000 MIGRATE_ROUTE_SECONDS=6 $(CHAOS) 'binary(system) & test(/^migrate::/)'
	tests/compat/grpc/check gantry
	tests/compat/grpc/check balanced
	tests/compat/grpc/check liveness defaults
	GRPC_FAILOVERS=50 SECURITY_GROUPS=all JMS_KILLS=50 JMS_FRAMES=10000 $(CHAOS) 'binary(compat) & test(/^(grpc|security|jms)::/)'
	MQTT_KILLS=50 MQTT_RATE=60 MQTT_PACKETS=20000 $(CHAOS) 'binary(system) & test(/^mqtt::(faults|ledger)::/)'
	STORE_SEEDS=3000 LIVES_SEEDS=120 $(CHAOS) '(binary_id(store::it) | binary_id(replication::it)) & test(/^(model|pair|randomized)::/)'
	SIM_SEEDS=10000 $(CHAOS) 'binary_id(archive::simulation) & test(/^nothing_acknowledged/)'
	MODEL_SEEDS=2000 FIELDS=all $(CHAOS) 'binary_id(planner::it) & test(/^(model|fields)::/)'
	@tests/setup images
	E2E=admission,production,upgrade E2E_IDLE_SECONDS=300 $(MAKE) --no-print-directory e2e
	E2E=kills,migrate E2E_ROUNDS=6 E2E_IMAGES=release $(MAKE) --no-print-directory e2e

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
	cargo run --quiet --package manifest --example definition > target/definition.yaml
	mv target/definition.yaml crates/manifest/crds/rocketmqclusters.yaml
	cargo run --quiet --package manifest --example reference > target/page.md
	mv target/page.md docs/reference/manifest.md
	cargo run --quiet --package manifest --example definition documents > target/definition.yaml
	mv target/definition.yaml crates/manifest/crds/documents.yaml
	cargo run --quiet --package manifest --example reference documents > target/page.md
	mv target/page.md docs/reference/custom-resources.md
	cargo run --quiet --package settings --example settings_reference > target/page.md
	mv target/page.md docs/reference/settings.md
	cargo run --quiet --package planner --example troubleshooting > target/page.md
	mv target/page.md docs/troubleshooting.md
	cargo run --quiet --bin gantry -- reference > target/page.md
	mv target/page.md docs/reference/cli.md
	cargo run --quiet --package proxy --example generate > target/v2.rs
	mv target/v2.rs proxy/src/v2.rs
	charts/generate
