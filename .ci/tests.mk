# The steps of .ci/run and .ci/full, and the tests that neither runs. A step that needs another program
# installs it where possible, and otherwise prints SKIPPED.

# --- The steps of .ci/run. They are unoptimized, and reuse the build of `cargo test`. ---

.PHONY: test-medium test-others test-rocksdb test-page test-jaeger

# What plain `cargo test` leaves out of its own packages. `--doc` overrides their `doctest = false`.
test-medium: setup
	$(CARGO) test $(IN_MEMORY) --tests -- --ignored _medium_test
	$(CARGO) test --locked --doc

# The packages that plain `cargo test` does not select, such as contrib and the adapters.
DEFAULT_PACKAGES = $(shell $(CARGO) tree --locked --depth 0 --prefix none | cut -d ' ' -f 1)
test-others: setup
	$(CARGO) test $(IN_MEMORY) $(addprefix --exclude ,$(DEFAULT_PACKAGES))

# The tests that open an engine or start a store.
STORE := --locked --features rocksdb -p raftlens -p raftlens-store
test-rocksdb: setup
	$(BUILD) test $(STORE) --lib -- engine:: peer_storage::tests::damage
	$(BUILD) test $(STORE) --doc
	$(BUILD) test $(WITH_ROCKSDB) --test stores --test linearizable --test traced --test tutorial --test files
	$(BUILD) test $(WITH_ROCKSDB) --test on_disk -- --include-ignored
	$(BUILD) test $(WITH_ROCKSDB) --test sim -- the_real_engine
	$(BUILD) test $(WITH_ROCKSDB) --test demo -- basics:: injected_real::

# Lints and tests the page of `raftlens view`, also in Chromium, where it visits the demo's output.
test-page: setup
	$(CARGO) test $(IN_MEMORY) --test cli --no-run
	[ -f out/traces.otlp.jsonl ] || "$(CARGO_TARGET_DIR)/debug/raftlens" demo
	RAFTLENS="$(CARGO_TARGET_DIR)/debug/raftlens" sh .ci/page

# Sends traces to a real Jaeger and reads them back. Builds Jaeger once; needs Go.
test-jaeger: setup
	@CARGO_TEST="$(CARGO) test --profile test $(IN_MEMORY)" sh .ci/jaeger

# --- The steps of .ci/full. ---

.PHONY: test-long test-graphviz test-mdbook test-prometheus test-clickhouse test-go test-prost test-features
.PHONY: test-examples loom test-hosts test-oldest-deps test-openraft test-faults

test-long: setup
	$(TEST) --no-fail-fast --tests -- --ignored _long_test

test-graphviz test-mdbook test-prometheus test-clickhouse: test-%: setup
	@$(TEST_SCRIPT) .ci/$*

# The verdicts on the Go example.
test-go: test-cli
	@if command -v go >/dev/null; then \
		cd examples/go-store && go vet . && RAFTLENS="$(abspath $(RAFTLENS))" go test -count=1 .; \
	else echo "test-go: skipped, because Go is not installed"; fi

# Type-checks `raftlens-core`, which has the prost codec.
test-prost: setup
	PROTOC=$${PROTOC:-$$(CARGO="$(CARGO)" sh .ci/protoc)} && export PROTOC && \
		$(BUILD) check --profile ci --locked --manifest-path core/prost/Cargo.toml --all-targets

# Type-checks the CLI with the features of `make demo`, and with the backends but not the forwarder.
test-features: setup
	$(BUILD) check --locked --no-default-features --features rocksdb --bin raftlens
	$(CARGO) check --locked --no-default-features --features backends --bin raftlens

# Each library example of the manual as a package of its own, in standalone/ of the target directory. Some measure
# real latencies, so they take turns.
test-examples: setup
	$(CARGO) test $(IN_MEMORY) --test repository standalone:: -- --ignored --test-threads=1

# Model-checks the leader lease and the flight recorder's blocks.
loom: setup
	CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/loom" RUSTFLAGS="--cfg loom" \
		$(CARGO) run $(RELEASE) --manifest-path tests/loom/Cargo.toml

# The flight recorder beside a logger, in axum and on many threads, under AddressSanitizer.
test-hosts: setup
	CARGO="$(CARGO)" sh .ci/hosts

# The one-line chart with the oldest versions of its dependencies.
test-oldest-deps: setup
	$(CARGO) run --locked --manifest-path tests/oldest-deps/Cargo.toml \
		--target-dir "$(CARGO_TARGET_DIR)/oldest-deps" -- "$(CARGO_TARGET_DIR)/oldest-deps/flow.dot"

# The openraft adapter, with the oldest and the newest versions that it admits.
test-openraft: setup
	CARGO="$(CARGO)" sh .ci/openraft --target-dir "$(CARGO_TARGET_DIR)/openraft"

# A RocksDB cluster under faults of the operating system; needs Linux. ARGS selects cases by name.
test-faults: setup
	$(TEST) --test faults -- --ignored --test-threads=1 $(ARGS)

# --- Tests that take too long for either. CONTRIBUTING.md says when to run them. ---

.PHONY: mutants soak fuzz test-browser test-etcd test-stores test-kubernetes

# Disables each safety rule in turn, and checks that the simulator's random search notices.
mutants: setup
	$(TEST) --test sim mutants:: -- --include-ignored

# Ten minutes each of the flight recorder at full load, and of stores that are killed at random
# during splits, merges and moves. Then the simulator on fresh seeds, and the dearest long tests with all of theirs.
soak: setup
	RAFTLENS_SOAK_SECONDS=600 $(CARGO) test $(RELEASE) -p raftlens-record --features formats,recorder --test recording soak:: -- --nocapture
	export RAFTLENS_SOAK_SECONDS=600; $(BUILD) test $(RELEASE) -p raftlens-store --test stores killed_at_random -- --ignored --nocapture
	$(BUILD) test $(RELEASE) -p raftlens-store-sim --test sim fresh_ -- --ignored
	export RAFTLENS_SOAK=1; $(TEST) --test cli -- --ignored every_output_shows_each_cause \
		more_evidence_keeps_a_right_answer confidence_is_calibrated

# Fuzz each reader and the layout for a minute. Needs cargo-fuzz.
# `cfg(fuzzing)` is off, because proc-macro2 drops line numbers under it.
fuzz: setup
	cd tests && for target in $$(ls fuzz/seeds); do \
		mkdir -p fuzz/corpus/$$target; \
		RAFTLENS_FUZZ=$$target CARGO_TARGET_DIR="$(CARGO_TARGET_DIR)/fuzz" \
			$(CARGO) fuzz run --no-cfg-fuzzing --sanitizer none --fuzz-dir "$$PWD/fuzz" \
			fuzz fuzz/corpus/$$target fuzz/seeds/$$target -- -max_total_time=60 $(ARGS) || exit 1; \
	done

# Check that text fits its box in Chromium, rsvg-convert and resvg, and that Mermaid parses our output.
# Prints SKIPPED for a viewer, font or parser that is not installed.
test-browser: setup
	$(TEST) --test drawing --test written_charts -- viewers:: mermaid_parser:: --ignored --nocapture

# Inject faults into real etcd clusters and analyse their logs. Builds etcd once; needs Go.
test-etcd: setup
	@$(TEST_SCRIPT) .ci/etcd

# The same for Consul and NATS, and for Vault and Nomad if RAFTLENS_VAULT and RAFTLENS_NOMAD name their
# binaries. Takes up to 20 minutes; needs an idle machine, micromamba, Go and strace.
test-stores: setup
	@$(TEST_SCRIPT) .ci/stores

# Inject faults into kube-apiserver over three etcd members, and check the reports. Needs an idle Linux
# machine, Python, micromamba, Go and strace. ARGS=--check-only checks the last recordings again.
test-kubernetes: test-cli
	RAFTLENS="$(RAFTLENS)" sh .ci/kubernetes $(ARGS)
