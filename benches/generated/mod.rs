//! Writes large inputs of spans into the current directory.

use std::fs::{self, File};
use std::io::BufWriter;
use std::path::Path;

use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::TraceSet;

use crate::process::raftlens;

/// Returns a generator that repeats one simulated run with a slow disk, later and with other trace IDs.
pub(crate) fn raft_runs() -> impl FnMut() -> TraceSet {
    let arguments =
        ["sim", "--inject", "disk_sync", "--conditions", "none", "--seeds", "1", "-o", "."];
    assert!(raftlens().args(arguments).output().unwrap().status.success());
    let mut run = format::read(&fs::read("seed-1.otlp.jsonl").unwrap()[..]).unwrap().traces;
    run.spans.sort_by_key(|span| span.start_ns);
    let length_ns = run.spans.iter().map(|span| span.end_ns).max().unwrap() - run.spans[0].start_ns;

    move || {
        for span in &mut run.spans {
            span.start_ns += length_ns;
            span.end_ns += length_ns;
            let linked = span.links.iter_mut().map(|link| &mut link.trace_id);
            for trace in linked.chain([&mut span.trace_id]) {
                trace.0 = trace.0.wrapping_add(1 << 96);
            }
        }
        run.clone()
    }
}

/// Writes at least `count` spans.
pub(crate) fn write(path: &Path, count: usize, mut generate: impl FnMut() -> TraceSet) {
    let (mut file, mut written) = (BufWriter::new(File::create(path).unwrap()), 0);
    while written < count {
        let batch = generate();
        format::write(&batch, &mut file, Format::OtlpJsonLines).unwrap();
        written += batch.spans.len();
    }

    // Otherwise the first commands would compete with the write-back.
    file.get_ref().sync_all().unwrap();
}
