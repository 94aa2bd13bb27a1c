# The commands of a working day; each is a plain command or two. What has to be installed: tests/setup.
.PHONY: run test check lint fix bench e2e fuzz sim chaos images dist generate

run: ## a local cluster from deploy/quickstart.yaml; Ctrl-C stops it
	@tests/setup run
	cargo run --profile quick --package gantry --no-default-features -- up deploy/quickstart.yaml

test: ## everything CI runs
	@tests/setup test
	@$(MAKE) --no-print-directory lint
	tests/all

check: ## formatting, lints, layering; never writes
	@$(MAKE) --no-print-directory lint
	cargo test --workspace --test layers

lint: # all code: Rust, then the rest
	@tests/setup check
	cargo fmt --check
	cargo clippy --workspace --all-targets -- -D warnings
	tests/lint

fix: ## formats and applies what clippy can mend
	@tests/setup check
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo fmt

bench: ## the load generator with its report
	@tests/setup run
	cargo run --release --bin gantry -- bench all

e2e: ## the scenarios on a real Kubernetes on this host; E2E=name for one, E2E_KEEP=1 leaves it up
	@tests/setup e2e
	cargo test --package tests --test e2e

sim: ## the simulation of failover with many seeds; SIM_SEEDS=N for another number, SIM_SEED=N replays one
	SIM_SEEDS=$${SIM_SEEDS:-20000} cargo test --workspace --test sim nothing_acknowledged -- --nocapture

fuzz: ## ten minutes of every decoder
	FUZZ_SECONDS=600 cargo test --workspace --test fuzz -- --nocapture

chaos: ## the rings `wire`, `crash`, `replication`, `waiting`, `failover`, `migrate`, both models and the kills of `e2e`, long: ten times the frames, the kills and the faults
	WIRE_FRAMES=100000 CRASH_KILLS=200 REPLICATION_KILLS=30 SLAVE_FAULTS=10 MESSAGES=200000 CUTS=10 WAITING_KILLS=20 POP_KILLS=20 \
	  cargo test --workspace --test wire --test crash --test replication --test waiting -- --nocapture
	cargo test --workspace --test waiting -- --ignored takeover
	FAILOVER_KILLS=50 FAILOVER_ROUNDS=5 FAILOVER_SWITCHOVERS=100 FAILOVER_TABLES=200 FAILOVER_FAULTS=150 FAILOVER_RATE=5000 \
	  FAILOVER_MESSAGES=3500 FAILOVER_USERS=200 cargo test --workspace --test failover -- --nocapture --test-threads 1
	FEATURES_SEEDS=10000 LOST_MASTERS=20 cargo test --package broker --test features --test lost_master -- --nocapture
	MIGRATE_FROM=5.3,4.9 MIGRATE_RATE=2000 MIGRATE_ROUTE_SECONDS=6 cargo test --workspace --test migrate -- --nocapture --include-ignored --test-threads 1
	cargo test --workspace --no-run
	tests/compat/grpc/check gantry
	tests/compat/grpc/check failovers 50
	SECURITY_GROUPS=all cargo test --workspace --test security -- --nocapture
	MQTT_KILLS=50 MQTT_PACKETS=20000 cargo test --workspace --test mqtt -- --nocapture faults
	JMS_KILLS=50 JMS_FRAMES=10000 cargo test --workspace --test jms -- --nocapture
	STORE_SEEDS=3000 LIVES_SEEDS=120 cargo test --package store --package replication --test model --test pair --test lives
	POP_SEEDS=3000 cargo test --package broker --test pop
	MODEL_SEEDS=2000 FIELDS=all cargo test --package planner --test model --test fields -- --nocapture
	@tests/setup e2e
	E2E=kills,migrate E2E_ROUNDS=6 cargo test --package tests --test e2e

images: ## one image per component, as archives in target/images
	@tests/setup images
	deploy/images

dist: ## packages in target/dist: the command as a tarball and for Debian, the charts as archives
	@tests/setup dist
	deploy/packages

generate: ## the definitions of the kinds and their references; the page on troubleshooting; charts and deploy/kubernetes
	@mkdir -p target
	cargo run --quiet --package manifest --example definition > target/definition.yaml
	mv target/definition.yaml manifest/crds/rocketmqclusters.yaml
	cargo run --quiet --package manifest --example reference > target/page.md
	mv target/page.md docs/manifest.md
	cargo run --quiet --package manifest --example definition documents > target/definition.yaml
	mv target/definition.yaml manifest/crds/documents.yaml
	cargo run --quiet --package manifest --example reference documents > target/page.md
	mv target/page.md docs/document-fields.md
	cargo run --quiet --package planner --example troubleshooting > target/page.md
	mv target/page.md docs/troubleshooting.md
	cargo run --quiet --package proxy --example generate > target/v2.rs
	mv target/v2.rs proxy/src/v2.rs
	charts/generate
