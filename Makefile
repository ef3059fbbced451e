# The commands of this project. `make demo` and `make test` are all that a fresh machine needs:
# git, make, a C and C++ compiler and Rust must be there; what else is missing gets installed.

# One for each clone: cargo tells neither clones nor their commits apart, and would test one with what it
# built for the other.
export CARGO_TARGET_DIR ?= $(CURDIR)/target

# One profile for testing, packing and measuring, for the same reason; `quick` is for whoever only looks.
CARGO := cargo
PROFILE := --release --locked

# Cargo with the RocksDB that .ci/rocksdb compiles once for each machine.
BUILD = settings=$$(CARGO="$(CARGO)" sh .ci/rocksdb) && eval "$$settings" && $(CARGO)

.PHONY: dist env charts demo test test-clickhouse test-jaeger test-etcd test-stores test-browser mutants check bench loom miri fuzz questions setup soak bench-reads pictures

## Start a three-store cluster, read through every path, and draw what ran into out/.
demo: setup
	@$(BUILD) run --profile quick --locked --no-default-features --features rocksdb --bin raftlens -- demo
	@echo "Why the slow reads were slow: '$(CARGO_TARGET_DIR)/quick/raftlens' slow out/traces.otlp.jsonl"
	@echo "This is an unoptimised build without view, record, sim, check, PNG and PDF. For all of it: cargo install --path ."

## Do the charts say what the code does, and what the demonstration did?
charts: setup
	$(BUILD) run $(PROFILE) --features rocksdb --bin raftlens -- demo
	$(BUILD) run $(PROFILE) --features rocksdb --bin raftlens -- check dot/ --source core/src --trace out/traces.otlp.jsonl

## Draw the pictures of the charts again.
pictures: setup
	export UPDATE_GOLDENFILES=1; $(BUILD) test $(PROFILE) --test cli chart_pictures::

## Run all tests.
test: setup loom
	$(BUILD) test $(PROFILE) --workspace --features rocksdb,raftlens-core/sim
	$(CARGO) test --manifest-path tracer/openraft/Cargo.toml

## Send traces to a real Jaeger and read them back. Builds Jaeger once, if Go is there to do it.
test-jaeger: setup
	@settings=$$(sh .ci/rocksdb) && eval "$$settings" && sh .ci/jaeger

## Ask ClickHouse's own engine why requests are slow. Gets it once, if Python is there to run it.
test-clickhouse: setup
	@settings=$$(sh .ci/rocksdb) && eval "$$settings" && sh .ci/clickhouse

## Real etcd clusters with planted faults, and what their logs say. Gets etcd once, if Go is there to do it.
test-etcd: setup
	@settings=$$(sh .ci/rocksdb) && eval "$$settings" && sh .ci/etcd

## Real clusters on hashicorp/raft and of NATS, one fault in each, and what their logs say. Builds both once,
## if Go is there to do it.
test-stores: setup
	@settings=$$(sh .ci/rocksdb) && eval "$$settings" && sh .ci/stores

## The same charts in Chromium, rsvg-convert and resvg with three fonts: text stays in its box; and in
## Mermaid's own parser. Says SKIPPED for a viewer, a script's font or a parser that is not installed.
test-browser: setup
	$(CARGO) test $(PROFILE) -p raftlens-viz --features pdf --test drawing -- viewers:: mermaid_parser:: --ignored --nocapture

## The page of `raftlens view`: its source, whether its built form is what that gives, and visits in
## Chromium. Installs Node and Chromium if apt-get is there, and says SKIPPED where they cannot be had.
.PHONY: test-page
test-page: setup
	$(BUILD) build $(PROFILE) --features rocksdb --bin raftlens
	RAFTLENS="$(CARGO_TARGET_DIR)/release/raftlens" sh .ci/page

## Every interleaving of the leader's lease between its raft thread and two readers, and of what
## threads do to a block of the flight recorder.
loom: setup
	CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/loom" RUSTFLAGS="--cfg loom" \
		$(CARGO) run $(PROFILE) --manifest-path tracer/loom/Cargo.toml
	CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/loom" RUSTFLAGS="--cfg loom" \
		$(CARGO) run $(PROFILE) --manifest-path core/loom/Cargo.toml

## The flight recorder in an interpreter that finds undefined behaviour and races: what has `unsafe` in
## it, and what threads do without locks. Needs nightly Rust with Miri, and says SKIPPED without.
miri: setup
	@if ! $(CARGO) +nightly miri --version >/dev/null 2>&1; then \
		echo "SKIPPED: there is no Miri, NOTHING was tried in it." \
			"To have it: rustup toolchain install nightly --component miri,rust-src" >&2; \
		exit 0; \
	fi; \
	miri() { CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/miri" MIRIFLAGS=-Zmiri-disable-isolation \
		$(CARGO) +nightly miri test --locked --no-default-features "$$@"; }; \
	miri -p raftlens-record --features recorder --lib recorder:: && \
	miri -p raftlens-tracer --features recorder --test recording -- flight_recorder::threads_and flight_recorder::direct_api \
		flight_recorder::handoffs flight_recorder::open_traces && \
	miri -p raftlens-tracer --features otel,recorder --test recording -- in_a_tee contexts_come

## The flight recorder at full load for ten minutes, and as long real stores whose process is killed at
## random moments while regions are split, merged and moved. Then the simulator on fresh seeds.
soak: setup
	RAFTLENS_SOAK_SECONDS=600 $(CARGO) test $(PROFILE) -p raftlens-tracer --test soak -- --nocapture
	export RAFTLENS_SOAK_SECONDS=600; $(BUILD) test $(PROFILE) -p raftlens-core --features sim --test stores soak:: -- --nocapture
	$(BUILD) test $(PROFILE) -p raftlens-core --features sim --test sim seeds::fresh -- --ignored

## Take away each safety rule in turn, and see who notices; about three minutes.
mutants: setup
	$(BUILD) test $(PROFILE) -p raftlens-core --features sim --test sim mutants::

## A minute for each reader of trace files, for DOT, for Rust source and for the layout to meet any bytes; needs nightly Rust and cargo-fuzz.
## Without `cfg(fuzzing)`, under which the tokens of Rust source have no lines.
fuzz: setup
	for crate in tracer viz; do cd $$crate && for target in $$($(CARGO) +nightly fuzz list); do \
		mkdir -p fuzz/corpus/$$target; \
		CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/fuzz" $(CARGO) +nightly fuzz run --no-cfg-fuzzing --sanitizer none \
			$$target fuzz/corpus/$$target fuzz/seeds/$$target -- -max_total_time=60 || exit 1; \
	done; cd ..; done
	cd viz && mkdir -p fuzz-layout/corpus/place && \
		CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/fuzz" $(CARGO) +nightly fuzz run --no-cfg-fuzzing --fuzz-dir fuzz-layout \
			--sanitizer none place fuzz-layout/corpus/place fuzz-layout/seeds/place -- -max_total_time=60

## What must be clean besides the tests: formatting, lints, documentation.
check: setup
	$(CARGO) fmt --all --check
	$(CARGO) fmt --manifest-path tracer/openraft/Cargo.toml --check
	$(BUILD) clippy $(PROFILE) --workspace --features rocksdb,raftlens-core/sim --all-targets -- -D warnings
	$(BUILD) check --profile quick --locked --no-default-features --features rocksdb --bin raftlens
	export RUSTDOCFLAGS="-D warnings"; $(BUILD) doc $(PROFILE) --workspace --features rocksdb --no-deps

## Draw the pictures of dot/QUESTIONS.md again, from simulated runs.
questions: setup
	$(BUILD) run $(PROFILE) --features rocksdb --bin raftlens -- sim --question all -o dot/questions

## Measure; see BENCHMARKS.md.
bench: setup
	$(BUILD) bench --locked -p raftlens-core --bench read_path
	$(CARGO) bench --locked -p raftlens-tracer --bench ingest
	$(BUILD) bench --locked -p raftlens --bench spans
	$(BUILD) bench --locked -p raftlens --bench growth
	$(CARGO) bench --locked -p raftlens-tracer --bench recorder
	$(CARGO) bench --locked -p raftlens-raft-rs --bench read_index
	$(BUILD) bench --locked -p raftlens-core --features sim --bench sim
	$(CARGO) bench --locked -p raftlens-viz --bench layout
	$(CARGO) bench --locked -p raftlens-viz --features source --bench source
	$(CARGO) bench --locked -p raftlens-viz --features source --bench views

## What the flight recorder costs a store, against the same program without instrumentation.
bench-reads: setup
	program() { $(BUILD) bench --locked --bench recorded_reads --no-run "$$@" 2>&1 \
		| sed -n 's/.*Executable.*(\(.*\))/\1/p'; }; \
	peer=$$(program --features compiled-out) && "$$(program)" --compiled-out "$$peer" $(ARGS)

## The settings of the builds above, for a cargo that is called by hand: eval "$$(make -s env)"
env: setup
	@CARGO="$(CARGO)" sh .ci/rocksdb
	@echo "export CARGO_TARGET_DIR='$(CARGO_TARGET_DIR)'"

## Install what a build needs and is missing.
setup:
	@sh .ci/setup

## Pack the command for machines without Rust into out/.
dist: setup
	@$(BUILD) build $(PROFILE) -p raftlens --features rocksdb --bin raftlens
	@CARGO="$(CARGO)" sh .ci/dist "$(CARGO_TARGET_DIR)/release/raftlens" out
