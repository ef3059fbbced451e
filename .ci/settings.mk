# The variables that the targets of the Makefile share, and the installation of build dependencies.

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

# The two selections of the whole workspace. The first has the features of plain `cargo test`, and so
# reuses all of its builds. The second builds the store again, and the crates above it.
IN_MEMORY := --locked --workspace --exclude raftlens-store
WITH_ROCKSDB := --locked --workspace --exclude raftlens-store-in-memory --features rocksdb

# The optimized tests. Without the wrapper, the unit tests of a crate would optimize a second copy of it.
TESTED := --profile ci $(WITH_ROCKSDB)
TEST_ENV = $(ROCKSDB) && export RUSTC_WORKSPACE_WRAPPER="$(CURDIR)/.ci/rustc-wrapper"
TEST = $(TEST_ENV) && $(CARGO) test $(TESTED)
# Runs a script of .ci/, which gets the test command in CARGO_TEST.
TEST_SCRIPT = $(TEST_ENV) && CARGO_TEST="$(CARGO) test $(TESTED)" sh
# The optimized CLI; `test-cli` builds it.
RAFTLENS = $(CARGO_TARGET_DIR)/ci/raftlens

.PHONY: setup test-cli

setup:
	@sh .ci/setup

# Cargo builds the CLI for any integration test of its package.
test-cli: setup
	$(TEST) --test faults --no-run
