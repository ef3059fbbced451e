//! Makes one version of the chart or of the saved spans, and words what is wrong with it.

use std::io;
use std::sync::Arc;

use raftlens_formats::internal::export::write_otlp_protobuf_parts;

use crate::output::{Job, Version};
use crate::shared::Chart;
use crate::{file, tree};

/// Copies the tree, and returns the job that draws it.
pub(crate) fn draw(chart: &Arc<Chart>) -> Job {
    let (snapshot, chart) = (chart.recorder.sink_snapshot(), Arc::clone(chart));
    Box::new(move |version| {
        let Some(snapshot) = snapshot else { return Vec::new() };
        let path = version.path.display();

        // The counts of a loss grow with each version, and the chart has them.
        let mut warnings = Vec::new();
        if snapshot.was_overloaded {
            warnings.push(format!(
                "{path} is incomplete: the program ends spans faster than they are added up, so whole requests or \
                 subtrees are dropped; with `Options::exact_counts`, it waits instead"
            ));
        }
        if snapshot.was_full {
            warnings.push(format!(
                "{path} is incomplete: spans were dropped, as too many were open; raise `Options::memory_bytes`"
            ));
        }

        let tree = tree::finish(snapshot).current;
        let graph = tree.as_ref().and_then(|tree| tree.default_chart(&Default::default()).ok());
        let Some((tree, mut graph)) = tree.zip(graph) else {
            return Vec::from_iter(version.is_final.then(|| advice_without_spans(&chart, version)));
        };

        if let Some(limit) = tree.reached_limit() {
            warnings.push(format!(
                "{path} is incomplete: beyond the limit of {limit}, spans are counted as `all further spans`"
            ));
        }
        if tree.root_count() > 1 {
            warnings.extend(filtered_root(&chart, version));
        }

        // After a signal, this version is the one that stays.
        if !version.is_final {
            graph.title.push_str(" (so far)");
        }

        let write = |bytes: Vec<u8>| version.in_turn(|| file::write(&version.path, &bytes));
        let written =
            file::render(&graph, &version.path).and_then(|bytes| write(bytes).unwrap_or(Ok(())));
        warnings.extend(written.err().map(|error| format!("{path} is not written: {error}")));
        warnings
    })
}

/// Lists the saved spans, and returns the job that writes them.
pub(crate) fn save(chart: &Arc<Chart>) -> Job {
    let (spans, chart) = (chart.recorder.saved_spans(), Arc::clone(chart));
    Box::new(move |version| {
        // This may take seconds, which the final version must not wait for.
        let mut parts = spans.map(|part| match version.is_superseded() {
            true => Err(io::ErrorKind::Interrupted.into()),
            false => Ok(part),
        });
        let written = version.in_turn(|| {
            let _ = file::create_directory(&version.path);
            write_otlp_protobuf_parts(&mut parts, &version.path)
        });

        let mut warnings = Vec::from_iter(written.and_then(Result::err).map(|it| it.to_string()));
        if chart.recorder.counts().evicted > 0 {
            warnings.push(format!(
                "{} is incomplete: the oldest spans were dropped; call `save_spans` at the start, and raise \
                 `Options::memory_bytes`",
                version.path.display()
            ));
        }
        warnings
    })
}

fn advice_without_spans(chart: &Chart, version: &Version) -> String {
    format!(
        "{} is not written, because no span was recorded. Add `#[instrument]` to some functions, or enable their \
         level in {}. If the guard is not bound with `let _chart =`, do that, since `let _ =` drops it at once",
        version.path.display(),
        chart.selector
    )
}

/// Names a span that may be the missing parent of several root operations.
fn filtered_root(chart: &Chart, version: &Version) -> Option<String> {
    // Libraries have many TRACE spans of their own, around no code of the program.
    let filtered = chart.recorder.filtered_roots();
    let root = filtered.iter().find(|root| *root.level() != tracing::Level::TRACE)?;

    Some(format!(
        "the {} span `{}` of {} is filtered out, so any spans in it have no parent in {}; enable it in {}",
        root.level(),
        root.name(),
        root.target(),
        version.path.display(),
        chart.selector
    ))
}
