# Build, test and benchmark commands. A fresh machine needs git, make, a C compiler and Rust;
# `make setup`, which every target runs first, installs or names the rest.

# One target directory per clone. Cargo does not distinguish clones, so with a shared directory it
# could test one clone with the artifacts of another.
export CARGO_TARGET_DIR ?= $(CURDIR)/target

CARGO := cargo
RELEASE := --release --locked

# raft-rs bundles no protoc for Apple silicon.
ifeq ($(PROTOC)$(shell uname -sm),Darwin arm64)
export PROTOC := $(shell CARGO="$(CARGO)" sh .ci/protoc)
endif

# Sets up the RocksDB that .ci/rocksdb installs or compiles once per machine.
ROCKSDB = settings=$$(CARGO="$(CARGO)" sh .ci/rocksdb) && eval "$$settings"
BUILD = $(ROCKSDB) && $(CARGO)

# Every test target selects the same profile, packages and features, so that nothing is compiled twice.
WITH_ROCKSDB := --profile ci --locked --features rocksdb,raftlens-store/sim
TESTED := $(WITH_ROCKSDB) --workspace --exclude raftlens-store-in-memory
# Without the wrapper, the unit tests of a crate would optimize a second copy of that crate.
WRAPPER := $(CURDIR)/.ci/rustc-wrapper
TEST_ENV = $(ROCKSDB) && export RUSTC_WORKSPACE_WRAPPER="$(WRAPPER)"
TEST = $(TEST_ENV) && $(CARGO) test $(TESTED)
# Runs a script of .ci/, which gets the test command in CARGO_TEST.
TEST_SCRIPT = $(TEST_ENV) && CARGO_TEST="$(CARGO) test $(TESTED)" sh
# The CLI as the tests run it; `test-cli` builds it.
RAFTLENS = $(CARGO_TARGET_DIR)/ci/raftlens

.PHONY: bench bench-reads book charts check demo dist env fuzz loom mutants pictures questions setup soak
.PHONY: test test-browser test-cli test-core test-clickhouse test-etcd test-faults test-full test-go test-jaeger test-openraft test-page
.PHONY: build-outside test-outside test-workspace test-oldest-deps check-release package test-dist
.PHONY: chart-runs manual-charts test-graphviz test-hosts test-kubernetes test-mdbook test-prometheus test-prost test-stores
.PHONY: test-long test-programs test-rocksdb

## Start a three-store cluster, read through every path, and write traces and charts to out/.
# It shares its dependencies with `cargo run`. Its program has fewer features, so that
# has a directory of its own.
demo: setup
	@export CARGO_BUILD_BUILD_DIR="$(CARGO_TARGET_DIR)" CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/demo"; \
		$(BUILD) run --locked --no-default-features --features rocksdb --bin raftlens -- demo
	@echo "To explain the slow reads: '$(CARGO_TARGET_DIR)/demo/debug/raftlens' slow out/traces.otlp.jsonl"
	@echo "This is an unoptimised build without view, record, sim, check, PNG and PDF. Full build: cargo install --locked --path ."

## Run the tests of `cargo test` optimized and with RocksDB, and those that need RocksDB.
test: setup
	$(TEST)

## The part of `test` that RocksDB changes: the store, and the packages that start one.
test-rocksdb: setup
	$(TEST_ENV) && $(CARGO) test $(WITH_ROCKSDB) -p raftlens-store -p raftlens-cluster -p read_path -p raftlens

## Run the long tests, which include the whole sweeps.
test-long: setup
	$(TEST) --tests -- --ignored _long_test

## Build and test only the ordered product, without optimization and without any contrib crate: the store,
## the recorder, the analysis of Raft reads and the charts.
CORE := $(addprefix -p raftlens-,store model formats analysis record cluster graph)
test-core: setup
	$(BUILD) test --profile dev --locked $(CORE) --features raftlens-store/sim --tests

## Compare our DOT reader and writer with Graphviz. Installs it with apt-get where possible, and
## otherwise prints SKIPPED.
test-graphviz: setup
	@$(TEST_SCRIPT) .ci/graphviz

## Build a book with chart recipes. Installs mdBook with micromamba where possible, and otherwise prints
## SKIPPED.
test-mdbook: setup
	@$(TEST_SCRIPT) .ci/mdbook

## Query a real Prometheus. Installs it with apt-get where possible, and otherwise prints SKIPPED.
test-prometheus: setup
	@$(TEST_SCRIPT) .ci/prometheus

## Run `test`, the long tests, and the tests of the packages outside the workspace.
test-full: test-workspace test-outside

test-workspace: test test-programs test-long

test-programs: test-graphviz test-mdbook test-prometheus test-go test-prost

test-outside: loom test-hosts test-oldest-deps test-openraft

# Builds what `test-outside` runs. No other target uses these directories, so it may run beside any.
# BUILD_PREFIX is a command that runs the compiler, such as `nice`.
OUTSIDE := tests/loom tracer/host-tests tests/oldest-deps tracer/openraft
build-outside:
	for package in $(OUTSIDE); do $(CARGO) fetch --manifest-path $$package/Cargo.toml || exit 1; done
	CARGO="$(CARGO)" $(BUILD_PREFIX) sh .ci/hosts --no-run
	$(BUILD_PREFIX) $(CARGO) test --manifest-path tracer/openraft/Cargo.toml --all-features --no-run $(OPENRAFT_TARGET)
	$(LOOM_ENV) $(BUILD_PREFIX) $(CARGO) build $(LOOM)
	$(BUILD_PREFIX) $(CARGO) build $(OLDEST_DEPS)

## Disable each safety rule in turn, and check that the simulator's random search notices. `test` has a
## scripted scenario for each rule.
mutants: setup
	$(TEST) --test sim mutants:: -- --include-ignored

## Test the flight recorder beside a logger, in axum and on many threads, under AddressSanitizer.
test-hosts: setup
	CARGO="$(CARGO)" sh .ci/hosts

## Run the one-line chart with the oldest versions of its dependencies.
OLDEST_DEPS = --locked --manifest-path tests/oldest-deps/Cargo.toml --target-dir "$(CARGO_TARGET_DIR)/oldest-deps"
test-oldest-deps: setup
	$(CARGO) run $(OLDEST_DEPS) -- "$(CARGO_TARGET_DIR)/oldest-deps/flow.dot"

## Test the openraft adapter, with the oldest and the newest versions that it admits.
OPENRAFT_TARGET = --target-dir "$(CARGO_TARGET_DIR)/openraft"
test-openraft: setup
	CARGO="$(CARGO)" sh .ci/openraft $(OPENRAFT_TARGET)

## Check the verdicts on the Go example, if Go is installed.
test-go: test-cli
	@if command -v go >/dev/null; then \
		cd examples/go-store && go vet . && RAFTLENS="$(abspath $(RAFTLENS))" go test -count=1 .; \
	else echo "test-go: skipped, because Go is not installed"; fi

## Check that `raftlens-core` compiles with the prost codec.
test-prost: setup
	PROTOC=$${PROTOC:-$$(CARGO="$(CARGO)" sh .ci/protoc)} && export PROTOC && \
		$(BUILD) check --profile ci --locked --manifest-path core/prost/Cargo.toml --features sim --all-targets

## Model-check the leader lease and the flight recorder's blocks with loom.
LOOM_ENV = CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/loom" RUSTFLAGS="--cfg loom"
LOOM := $(RELEASE) --manifest-path tests/loom/Cargo.toml
loom: setup
	$(LOOM_ENV) $(CARGO) run $(LOOM)

# Cargo builds the CLI for any integration test of its package.
test-cli: setup
	$(TEST) --test backends --no-run

# Records the runs that the recipes of dot/ draw.
chart-runs: test-cli
	"$(RAFTLENS)" demo
	"$(RAFTLENS)" sim --script dot/lease.sim -o out/lease

## Check the charts against the source and against new runs.
charts: chart-runs
	"$(RAFTLENS)" check dot/ --source core/src --trace out/traces.otlp.jsonl
	"$(RAFTLENS)" check docs/

## Build the manual into book/, and check the links in it and in all Markdown files. Installs mdBook and
## lychee with micromamba where possible, and otherwise prints SKIPPED. The charts need the demo's trace.
book: charts
	RAFTLENS="$(abspath $(RAFTLENS))" sh .ci/book

## Draw the recipes of dot/ and of the manual, and write the words that the program embeds for them.
# The DOT files lose their tooltips, or `--chart` would show the figures of these runs beside those of a log.
manual-charts: chart-runs
	"$(RAFTLENS)" draw dot/ docs/
	for recipe in dot/*.toml; do dot=$${recipe%.toml}.dot; \
		"$(RAFTLENS)" draw $$recipe -o $$dot && sed -E -i.old 's/ tooltip="([^"\\]|\\.)*"//' $$dot && rm $$dot.old || exit 1; done
	export UPDATE_GOLDENFILES=1; $(TEST) --test demo stage_charts::the_demo_draws

## Regenerate the SVG of the hand-written chart, and those that the docs draw by a command.
pictures: setup
	export UPDATE_GOLDENFILES=1; $(TEST) --test cli -- --include-ignored chart_pictures:: doc_pictures::

## Regenerate the pictures of dot/QUESTIONS.md from simulated runs.
questions: test-cli
	"$(RAFTLENS)" sim --question all -o dot/questions

## Run a RocksDB cluster under faults of the operating system, and compare each report with the client's own
## log. Needs Linux and a C compiler, and otherwise prints SKIPPED. ARGS selects cases by name.
test-faults: setup
	$(TEST) --test faults -- --ignored --test-threads=1 $(ARGS)

## Send traces to a real Jaeger and read them back. Builds Jaeger once; needs Go.
test-jaeger: setup
	@$(TEST_SCRIPT) .ci/jaeger

## Run the queries of `slow` in embedded ClickHouse. Downloads it once; needs Python.
test-clickhouse: setup
	@$(TEST_SCRIPT) .ci/clickhouse

## Inject faults into real etcd clusters and analyse their logs. Builds etcd once; needs Go.
test-etcd: setup
	@$(TEST_SCRIPT) .ci/etcd

## The same for Consul and NATS, and for Vault and Nomad if RAFTLENS_VAULT and RAFTLENS_NOMAD name their
## binaries. Takes up to 20 minutes; needs an idle machine, micromamba, Go and strace.
test-stores: setup
	@$(TEST_SCRIPT) .ci/stores

## Inject faults into kube-apiserver over three etcd members, and check the reports. Needs an idle Linux
## machine, Python, micromamba, Go and strace. ARGS=--check-only checks the last recordings again.
test-kubernetes: test-cli
	RAFTLENS="$(RAFTLENS)" sh .ci/kubernetes $(ARGS)

## Check that text fits its box in Chromium, rsvg-convert and resvg, and that Mermaid parses our output.
## Prints SKIPPED for a viewer, font or parser that is not installed.
test-browser: setup
	$(TEST) --test drawing -- viewers:: mermaid_parser:: --ignored --nocapture

## Lint and test the page of `raftlens view`, also in Chromium. Installs Node and Chromium with
## apt-get where possible, and otherwise prints SKIPPED.
test-page: test-cli
	RAFTLENS="$(RAFTLENS)" sh .ci/page

## Ten minutes each of the flight recorder at full load, and of stores that are killed at random
## during splits, merges and moves. Then the simulator on fresh seeds, and the dearest long tests with all of theirs.
soak: setup
	RAFTLENS_SOAK_SECONDS=600 $(CARGO) test $(RELEASE) -p raftlens-record --features formats,recorder --test recording soak:: -- --nocapture
	export RAFTLENS_SOAK_SECONDS=600; $(BUILD) test $(RELEASE) -p raftlens-store --features sim --test stores killed_at_random -- --ignored --nocapture
	$(BUILD) test $(RELEASE) -p raftlens-store --features sim --test sim seeds::fresh -- --ignored
	export RAFTLENS_SOAK=1; $(TEST) --test cli -- --ignored every_output_shows_each_cause \
		more_evidence_keeps_a_right_answer confidence_is_calibrated

## Fuzz each reader and the layout for a minute. Needs cargo-fuzz.
## `cfg(fuzzing)` is off, because proc-macro2 drops line numbers under it.
fuzz: setup
	cd tests && for target in $$(ls fuzz/seeds); do \
		mkdir -p fuzz/corpus/$$target; \
		RAFTLENS_FUZZ=$$target CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/fuzz" \
			$(CARGO) fuzz run --no-cfg-fuzzing --sanitizer none --fuzz-dir "$$PWD/fuzz" \
			fuzz fuzz/corpus/$$target fuzz/seeds/$$target -- -max_total_time=60 $(ARGS) || exit 1; \
	done

## Check formatting, lints, documentation, and the feature set of `make demo`.
check: setup
	$(CARGO) fmt --all --check
	for package in core/prost tests/fuzz tests/loom tests/oldest-deps tracer/host-tests tracer/openraft viz/chart/bench; do \
		$(CARGO) fmt --manifest-path $$package/Cargo.toml --check || exit 1; done
	$(BUILD) clippy $(TESTED) --all-targets -- -D warnings
	$(BUILD) check --profile ci --locked --no-default-features --features rocksdb --bin raftlens
	export RUSTDOCFLAGS="-D warnings"; $(BUILD) doc $(TESTED) --no-deps

## Run the benchmarks; see BENCHMARKS.md.
bench: setup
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
	$(BUILD) bench --locked -p raftlens-store --features sim --bench sim
	$(CARGO) bench --locked -p raftlens-graph --bench layout

## Measure the overhead of the flight recorder on a store, against a build without instrumentation.
bench-reads: setup
	program() { $(BUILD) bench --locked --features rocksdb --bench recorded_reads --no-run "$$@" 2>&1 \
		| sed -n 's/.*Executable.*(\(.*\))/\1/p'; }; \
	peer=$$(program --features compiled-out) && "$$(program)" --compiled-out "$$peer" $(ARGS)

## Print the environment of these builds, for running cargo directly: eval "$$(make -s env)"
env: setup
	@CARGO="$(CARGO)" sh .ci/rocksdb
	@echo "export CARGO_TARGET_DIR='$(CARGO_TARGET_DIR)'"
	@echo "export RUSTC_WORKSPACE_WRAPPER='$(WRAPPER)'"
	@[ -z "$(PROTOC)" ] || echo "export PROTOC='$(PROTOC)'"

## Install missing build dependencies.
setup:
	@sh .ci/setup

## Write a binary archive of the CLI and its checksum to out/. On Linux, this needs micromamba.
dist:
	@CARGO="$(CARGO)" sh .ci/dist out

## Run that archive; on Linux in a root file system that has only an old glibc.
test-dist:
	@sh .ci/test-dist out

## Package each crate that is published, and build it from its package.
package: setup
	$(ROCKSDB) && CARGO="$(CARGO)" sh .ci/package $(ARGS)

## Check the code with the oldest supported Rust, and the release workflow with actionlint. Installs both
## with micromamba where possible, and otherwise prints SKIPPED.
check-release:
	sh .ci/oldest-rust
	@. .ci/conda-tool; if conda_tool actionlint; then actionlint .github/workflows/release.yml; \
	else echo "SKIPPED: actionlint is not installed" >&2; fi
