//! Reading gives the same spans and resources however the bytes arrive.

use std::io::{self, BufReader, Read};
use std::num::NonZeroUsize;

use proptest::prelude::*;
use proptest::sample::select;
use raftlens_formats::internal::format;
use raftlens_test_support::workload::workloads;
use raftlens_tracer::Threads;
use raftlens_tracer::format::{Format, ReadOptions};
use raftlens_tracer::model::TraceSet;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

use crate::config;
use crate::encoding::{canonical, difference, export_lines, gzip, write, zstd};

#[derive(Clone, Copy, Debug)]
enum Compression {
    None,
    Gzip,
    /// Two gzip members, as `cat a.gz b.gz` makes them.
    GzipMembers,
    Zstd,
}

/// The delivery of the bytes to the reader.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    threads: usize,
    /// `None` keeps the production size.
    section_bytes: Option<usize>,
    batch_spans: usize,
    /// Bytes per `read` call, as from a pipe; `None` parses in place, as for a buffer in memory.
    chunk_bytes: Option<usize>,
    compression: Compression,
    /// Whether the input is read in batches, or as one set.
    is_streamed: bool,
}

/// Deliveries with sections so small that an input has many.
pub(crate) fn deliveries() -> impl Strategy<Value = Delivery> {
    let compressions =
        vec![Compression::None, Compression::Gzip, Compression::GzipMembers, Compression::Zstd];
    let chunks = prop::option::of(1..3_000_usize);
    (1..=4_usize, 1..4_000_usize, 1..40_usize, chunks, select(compressions), any::<bool>())
        .prop_map(|(threads, section, batch_spans, chunk_bytes, compression, is_streamed)| {
            let section_bytes = Some(section);
            Delivery { threads, section_bytes, batch_spans, chunk_bytes, compression, is_streamed }
        })
}

/// A reader that returns at most `chunk_bytes` per call.
struct Pipe<'a> {
    rest: &'a [u8],
    chunk_bytes: usize,
}

impl Read for Pipe<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = buffer.len().min(self.chunk_bytes);
        self.rest.read(&mut buffer[..length])
    }
}

/// Everything that a reader returned.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) traces: TraceSet,
    pub(crate) notices: Vec<format::Notice>,
    pub(crate) warnings: Vec<format::Warning>,
    pub(crate) error: Option<format::FormatError>,
}

impl Delivery {
    /// Reads `bytes` in this way.
    pub(crate) fn read(&self, bytes: &[u8]) -> Outcome {
        let (head, tail) = bytes.split_at(bytes.len() / 3);
        let bytes = match self.compression {
            Compression::None => bytes.to_vec(),
            Compression::Gzip => gzip(bytes),
            Compression::GzipMembers => [gzip(head), gzip(tail)].concat(),
            Compression::Zstd => zstd(bytes),
        };
        let input: Box<dyn io::BufRead> = match self.chunk_bytes {
            Some(chunk_bytes) => Box::new(BufReader::new(Pipe { rest: &bytes, chunk_bytes })),
            None => Box::new(&bytes[..]),
        };
        let options = ReadOptions { batch_spans: self.batch_spans, ..ReadOptions::default() };
        let mut threads = Threads::new(NonZeroUsize::new(self.threads).unwrap());
        if let Some(bytes) = self.section_bytes {
            threads = threads.with_section_bytes(bytes);
        }
        if !self.is_streamed {
            let (report, notices) = format::read_with_threads(input, options, threads);
            let format::ReadReport { traces, warnings, error, .. } = report;
            return Outcome { traces, notices, warnings, error };
        }
        let mut outcome = Outcome::default();
        let mut stream = match format::stream_with(input, options) {
            Ok(stream) => stream.with_threads(threads),
            Err(error) => return Outcome { error: Some(error), ..outcome },
        };
        for batch in &mut stream {
            match batch {
                Ok(batch) => outcome.traces.append(batch),
                Err(error) => outcome.error = Some(error),
            }
        }
        Outcome { notices: stream.notices(), warnings: stream.warnings(), ..outcome }
    }

    /// Checks that reading `bytes` in this way gives `expected` and no error.
    fn check(&self, bytes: &[u8], expected: &TraceSet) -> Result<(), TestCaseError> {
        let outcome = self.read(bytes);
        prop_assert!(outcome.error.is_none(), "{:?}", outcome.error);
        let difference = difference(&canonical(&outcome.traces), &canonical(expected));
        prop_assert!(difference.is_none(), "{}", difference.unwrap_or_default());
        Ok(())
    }
}

fn line_ends() -> impl Strategy<Value = (&'static str, &'static str)> {
    select(vec![("\n", "\n"), ("\n", ""), ("\r\n", "\r\n"), ("\n\n", "\n\n\n")])
}

proptest! {
    #![proptest_config(config(192))]

    #[test]
    fn otlp_lines_give_the_generated_spans(
        workload in workloads(1..40),
        max_spans in 1..30_usize,
        (between, last) in line_ends(),
        delivery in deliveries(),
    ) {
        let traces = workload.traces();
        let lines = export_lines(&traces, max_spans, &mut SmallRng::seed_from_u64(workload.seed));
        delivery.check((lines.join(between) + last).as_bytes(), &traces)?;
    }

    #[test]
    fn parallel_and_sequential_reads_agree_in_every_format(
        workload in workloads(1..40),
        format in select(Format::ALL.to_vec()),
        has_trailing_newline in any::<bool>(),
        delivery in deliveries(),
    ) {
        let traces = workload.traces();
        let mut bytes = write(&traces, format);
        let expected = format::read(&bytes[..]).unwrap().traces;
        prop_assert_eq!(expected.spans.len(), traces.spans.len());
        if format != Format::OtlpProtobuf {
            bytes.truncate(bytes.trim_ascii_end().len());
            bytes.extend(has_trailing_newline.then_some(b'\n'));
        }
        delivery.check(&bytes, &expected)?;
    }
}

proptest! {
    #![proptest_config(config(24))]

    /// Whitespace inside the lines stretches a few spans over several sections of production size.
    #[test]
    fn long_otlp_lines_give_the_generated_spans(
        workload in workloads(1..8),
        (between, last) in line_ends(),
        delivery in deliveries(),
    ) {
        let traces = workload.traces();
        let mut random = SmallRng::seed_from_u64(workload.seed);
        let mut lines = export_lines(&traces, 12, &mut random);
        for line in &mut lines {
            line.insert_str(line.len() - 1, &" ".repeat(random.random_range(0..200_000)));
        }
        let delivery = Delivery { section_bytes: None, ..delivery };
        delivery.check((lines.join(between) + last).as_bytes(), &traces)?;
    }

    /// Inputs of several read windows, whose ends fall at arbitrary places in a span.
    #[test]
    fn parallel_and_sequential_reads_agree_on_long_inputs(
        workload in workloads(300..600),
        format in select(Format::ALL.to_vec()),
        delivery in deliveries(),
    ) {
        let bytes = write(&workload.traces(), format);
        delivery.check(&bytes, &format::read(&bytes[..]).unwrap().traces)?;
    }
}
