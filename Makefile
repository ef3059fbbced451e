# The commands of a contributor; `make help` lists them. A new machine needs git, make, a C compiler and
# Rust. Each target installs or names the rest.

.DEFAULT_GOAL := help
.PHONY: help demo test test-full check snapshots book bench env
include .ci/settings.mk
include .ci/tests.mk
include .ci/tools.mk

help: ## List these targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/\1|\2/p' Makefile | awk -F '|' '{ printf "make %-10s %s\n", $$1, $$2 }'

# It shares its dependencies with `cargo run`. Its program has fewer features, so that has a directory of
# its own.
demo: setup ## Run the demo on RocksDB, and write its traces and charts to out/
	@export CARGO_BUILD_BUILD_DIR="$(CARGO_TARGET_DIR)" CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/demo"; \
		$(BUILD) run --locked --no-default-features --features rocksdb --bin raftlens -- demo
	@echo "To explain the slow reads: '$(CARGO_TARGET_DIR)/demo/debug/raftlens' slow out/traces.otlp.jsonl"
	@echo "This is an unoptimised build without view, record, sim, check, PNG and PDF. Full build: cargo install --locked --path ."

test: setup ## Test every crate of the workspace, optimized and on RocksDB
	$(TEST) --no-fail-fast
	$(TEST) --no-fail-fast --tests -- --ignored _medium_test

test-full: setup ## Run `test`, the long tests, and the tests with other programs, toolchains and faults
	@.ci/full

check: setup ## Check formatting, clippy and rustdoc
	$(CARGO) fmt --all --check
	for package in core/prost tests/fuzz tests/loom tests/oldest-deps tracer/host-tests tracer/openraft viz/chart/bench; do \
		$(CARGO) fmt --manifest-path $$package/Cargo.toml --check || exit 1; done
	$(BUILD) clippy $(WITH_ROCKSDB) --all-targets -- -D warnings
	export RUSTDOCFLAGS="-D warnings"; $(BUILD) doc $(WITH_ROCKSDB) --no-deps

snapshots: setup ## Accept the current outputs as snapshots, also the manual's pictures and generated pages
	UPDATE_EXPECT=1 $(CARGO) test $(IN_MEMORY) --tests
	UPDATE_EXPECT=1 $(CARGO) test $(IN_MEMORY) --tests -- --ignored _medium_test doc_pictures:: own_runs::

book: charts ## Build the manual into book/, and check its charts and all links
	RAFTLENS="$(abspath $(RAFTLENS))" sh .ci/book

bench: setup ## Run the benchmarks of BENCHMARKS.md
	$(BUILD) bench --locked -p raftlens-store --bench read_path
	$(CARGO) bench --locked -p raftlens-tracer --bench ingest
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench spans
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench growth
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench long_script
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench log_export
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench prometheus
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench commands
	$(BUILD) bench --locked -p raftlens --features rocksdb --bench redraw
	$(CARGO) bench --locked -p raftlens-tracer --features tokio --bench recorder
	$(CARGO) run $(RELEASE) --manifest-path viz/chart/bench/Cargo.toml
	$(CARGO) bench --locked -p raftlens-raft-rs --bench read_index --bench drop_in
	$(BUILD) bench --locked -p raftlens-store-sim --bench sim
	$(CARGO) bench --locked -p raftlens-graph --bench layout

env: setup ## Print the variables with which Cargo links the prebuilt RocksDB: eval "$(make -s env)"
	@CARGO="$(CARGO)" sh .ci/rocksdb
	@[ -z "$(PROTOC)" ] || echo "export PROTOC='$(PROTOC)'"
