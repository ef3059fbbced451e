//! The result of the analysis does not depend on the thread count.

use std::num::NonZeroUsize;

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_formats::internal::format;
use raftlens_formats::{Format, Threads};
use raftlens_test_support::realistic_spans;

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn analysis_does_not_depend_on_the_thread_count_long_test() {
    let mut maker = realistic_spans::Maker::new(1);
    let mut file = Vec::new();
    for _ in 0..400 {
        format::write(&maker.request(100), &mut file, Format::OtlpJsonLines).unwrap();
    }

    let explain = |count: usize| {
        let mut options = Options::embedded();
        options.window_bytes = 4 << 20;
        let settings = options;
        let threads = Threads::new(NonZeroUsize::new(count).unwrap());
        let mut pipeline = Pipeline::new(&settings);
        pipeline.threads = threads.clone();
        for batch in format::stream(file.as_slice()).unwrap().with_threads(threads) {
            pipeline.add(batch.unwrap());
        }
        let found = pipeline.finish();
        assert!(found.whole.is_none() && found.paths.durations().count() > 400);
        format!("{:?}", (found.spans, found.unfit, found.paths.reasons(), found.paths.operations()))
    };
    let alone = explain(1);
    assert!([2, 3, 16].into_iter().all(|count| explain(count) == alone));
}
