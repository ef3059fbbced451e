# The targets that draw the generated charts, measure the recorder, and make a release.

.PHONY: chart-runs charts manual-charts bench-reads dist test-dist package check-release

# Records the runs that the recipes of dot/ draw.
chart-runs: test-cli
	"$(RAFTLENS)" demo
	"$(RAFTLENS)" sim --script dot/lease.sim -o out/lease
	"$(RAFTLENS)" sim --script dot/apply.sim -o out/apply

# Check the charts against the source and against new runs.
charts: chart-runs
	"$(RAFTLENS)" check dot/ --source core/src --trace out/traces.otlp.jsonl
	"$(RAFTLENS)" check docs/

# Draw the recipes of dot/ and of the manual, and write the words that the program embeds for them.
# The DOT files lose their tooltips, or `--chart` would show the figures of these runs beside those of a log.
manual-charts: chart-runs
	"$(RAFTLENS)" draw dot/ docs/
	for recipe in dot/*.toml; do dot=$${recipe%.toml}.dot; \
		"$(RAFTLENS)" draw $$recipe -o $$dot && sed -E -i.old 's/ tooltip="([^"\\]|\\.)*"//' $$dot && rm $$dot.old || exit 1; done
	export UPDATE_EXPECT=1; $(TEST) --test demo stage_charts::the_program_embeds

# Measure the overhead of the flight recorder on a store, against a build without instrumentation.
bench-reads: setup
	program() { $(BUILD) bench --locked --features rocksdb --bench recorded_reads --no-run "$$@" 2>&1 \
		| sed -n 's/.*Executable.*(\(.*\))/\1/p'; }; \
	peer=$$(program --features compiled-out) && "$$(program)" --compiled-out "$$peer" $(ARGS)

# Write a binary archive of the CLI and its checksum to out/. On Linux, this needs micromamba.
dist:
	@CARGO="$(CARGO)" sh .ci/dist out

# Run that archive; on Linux in a root file system that has only an old glibc.
test-dist:
	@sh .ci/test-dist out

# Package each crate that is published, and build it from its package.
package: setup
	$(ROCKSDB) && CARGO="$(CARGO)" sh .ci/package $(ARGS)

# Check the code with the oldest supported Rust, and the workflows with actionlint. Installs both
# with micromamba where possible, and otherwise prints SKIPPED.
check-release:
	sh .ci/oldest-rust
	@. .ci/conda-tool; if conda_tool actionlint; then actionlint; \
	else echo "SKIPPED: actionlint is not installed" >&2; fi
