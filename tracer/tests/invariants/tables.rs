//! Tables and flat JSON give the same spans in any locale, row order and batch size, and every row is
//! used or counted.

use std::io::BufReader;

use proptest::prelude::*;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::Notice;
use raftlens_tracer::format::ReadOptions;
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;

use crate::config;
use crate::encoding::gzip;

/// 2025-06-01 00:00:00 UTC.
const JUNE_NS: u64 = 1_748_736_000_000_000_000;
const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: u64 = 86_400 * SECOND_NS;

#[derive(Clone, Copy, Debug)]
enum Layout {
    Separated(char),
    JsonLines,
}

fn layouts() -> impl Strategy<Value = Layout> {
    prop_oneof![
        prop::sample::select(vec![',', ';', '\t']).prop_map(Layout::Separated),
        Just(Layout::JsonLines)
    ]
}

/// Writes rows of a start and a duration in milliseconds.
fn write(layout: Layout, rows: &[(String, String)], line_end: &str) -> String {
    let names = ["trace_id", "span_id", "name", "start_time", "duration_ms"].map(String::from);
    let line = |cells: &[String; 5]| match layout {
        Layout::Separated(separator) => {
            let quote = |cell: &String| {
                if cell.contains(separator) { format!("\"{cell}\"") } else { cell.clone() }
            };
            cells.each_ref().map(quote).join(&separator.to_string()) + line_end
        }
        Layout::JsonLines => {
            let fields: Vec<_> = names
                .iter()
                .zip(cells)
                .map(|(name, cell)| format!("\"{name}\":\"{cell}\""))
                .collect();
            format!("{{{}}}{line_end}", fields.join(","))
        }
    };
    let header = if let Layout::Separated(_) = layout { line(&names) } else { String::new() };
    let row = |(id, (start, duration)): (u64, &(String, String))| {
        line(&[
            format!("a{id:031x}"),
            "00000000000000b1".into(),
            "lend".into(),
            start.clone(),
            duration.clone(),
        ])
    };
    header + &(1..).zip(rows).map(row).collect::<String>()
}

/// Returns the sorted starts and durations, and the notices.
fn read(bytes: &[u8], chunk_bytes: usize, batch_spans: usize) -> (Vec<(u64, u64)>, Vec<Notice>) {
    let options = ReadOptions { batch_spans, ..ReadOptions::default() };
    let mut stream =
        format::stream_with(BufReader::with_capacity(chunk_bytes, bytes), options).unwrap();
    let spans = stream.by_ref().flat_map(|batch| batch.unwrap().spans);
    let mut times: Vec<_> = spans.map(|span| (span.start_ns, span.duration_ns())).collect();
    times.sort_unstable();
    (times, stream.notices())
}

fn read_text(text: &str) -> (Vec<(u64, u64)>, Vec<Notice>) {
    read(text.as_bytes(), 4_096, 512)
}

fn rows(cells: &[(&str, &str)]) -> Vec<(String, String)> {
    cells.iter().map(|(start, duration)| ((*start).to_owned(), (*duration).to_owned())).collect()
}

proptest! {
    #![proptest_config(config(32))]

    /// A single row shows the formats. It may come after more rows than a batch or a window holds.
    #[test]
    #[ignore = "long: seconds of CPU time without optimization"]
    fn one_row_decides_the_format_of_its_column_long_test(
        layout in layouts(),
        (group, decimal) in prop::sample::select(vec![(",", "."), (".", ","), (" ", ","), ("\u{a0}", ","), ("'", ".")]),
        is_month_first: bool,
        count in prop_oneof![3 => 1..40_usize, 1 => 2_000..2_500_usize],
        seed: u64,
    ) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let date = |day: u64, second: u64| match is_month_first {
            true => format!("6/{day}/2025 00:00:{second:02}"),
            false => format!("{day:02}/06/2025 00:00:{second:02}"),
        };
        let (mut cells, mut expected) = (Vec::new(), Vec::new());
        for _ in 0..count {
            let (day, second) = (random.random_range(1..=12), random.random_range(0..60));
            let (whole, part) = (random.random_range(1..99), random.random_range(0..1_000));
            let (mark, unit_ns) = if random.random() { (group, 1_000_000) } else { (decimal, 1_000) };
            cells.push((date(day, second), format!("{whole}{mark}{part:03}")));
            expected.push((JUNE_NS + (day - 1) * DAY_NS + second * SECOND_NS, (1_000 * whole + part) * unit_ns));
        }
        cells.push((date(13, 0), format!("17{decimal}5")));
        expected.push((JUNE_NS + 12 * DAY_NS, 17_500_000));
        expected.sort_unstable();
        if random.random() {
            cells.shuffle(random);
        }
        let text = write(layout, &cells, ["\n", "\r\n", "\r"][random.random_range(0..3)]);
        let text = if random.random() { text.trim_end() } else { &text };
        let bytes = if random.random() { gzip(text.as_bytes()) } else { text.into() };
        let (actual, notices) = read(&bytes, random.random_range(1..9_000), random.random_range(1..99));
        prop_assert_eq!(notices, vec![]);
        prop_assert!(actual == expected);
    }

    #[test]
    fn every_row_is_used_or_counted_in_any_order(layout in layouts(), seed: u64, count in 1..60_usize) {
        const STARTS: [&str; 6] = ["2025-06-01 00:00:01", "1/6/2025 00:00:02", "13/6/2025 00:00:03", "6/14/2025 00:00:04", "noon", "31/31/2025 00:00:05"];
        const DURATIONS: [&str; 7] = ["5", "1.255", "1,255", "2.5", "2,5", "1.2.3", "long"];
        let random = &mut SmallRng::seed_from_u64(seed);
        let mut pick = |values: &[&str]| values[random.random_range(0..values.len())].to_owned();
        let mut cells: Vec<_> = (0..count).map(|_| (pick(&STARTS), pick(&DURATIONS))).collect();
        cells.push((STARTS[0].to_owned(), "7".to_owned()));
        let (expected, notices) = read_text(&write(layout, &cells, "\n"));
        let skipped = notices.iter().map(|notice| if let Notice::NoSpans(count) = notice { *count } else { 0 });
        prop_assert_eq!(expected.len() + skipped.sum::<usize>(), cells.len());
        cells.shuffle(random);
        prop_assert_eq!(read(write(layout, &cells, "\n").as_bytes(), 7, 3).0, expected);
    }
}

#[test]
fn a_column_without_evidence_is_reported() {
    let cells = rows(&[("6/1/2025 00:00:00", "2.500"), ("6/2/2025 00:00:00", "40")]);
    for layout in [Layout::Separated(';'), Layout::Separated('\t'), Layout::JsonLines] {
        let notices = read_text(&write(layout, &cells, "\n")).1;
        let column = |notice: &Notice| match notice {
            Notice::AmbiguousColumn { column, .. } => column.clone(),
            other => other.to_string(),
        };
        assert_eq!(notices.iter().map(column).collect::<Vec<_>>(), ["start_time", "duration_ms"]);
    }
    let usual = rows(&[("01.06.2025 00:00:00", "2.500"), ("02.06.2025 00:00:00", "40")]);
    let expected = vec![(JUNE_NS, 2_500_000), (JUNE_NS + DAY_NS, 40_000_000)];
    assert_eq!(read_text(&write(Layout::Separated(','), &usual, "\n")), (expected, vec![]));
}

#[test]
fn a_time_zone_is_applied() {
    for start in ["2025-06-01 09:30:00 ACST", "2025-06-01 05:30:00 Asia/Kolkata"] {
        let table = write(Layout::Separated(','), &rows(&[(start, "5")]), "\n");
        assert_eq!(read_text(&table), (vec![(JUNE_NS, 5_000_000)], vec![]));
    }
}

#[test]
fn a_time_that_cannot_be_parsed_whole_is_named() {
    const VALID: (&str, &str) = ("2025-06-01 00:00:00", "5");
    for (row, unreadable, advice) in [
        (("2025-06-01 09:30:00 IST", "5"), 0, "an offset"),
        (("25-06-01 00:00:00", "5"), 0, "four digits"),
        (("2025-02-31 00:00:00", "5"), 0, "that exists"),
        ((VALID.0, "250\u{c2}\u{b5}s"), 1, "UTF-8"),
    ] {
        let unreadable = [row.0, row.1][unreadable];
        for layout in [Layout::Separated(','), Layout::JsonLines] {
            let (times, notices) = read_text(&write(layout, &rows(&[VALID, row]), "\n"));
            assert_eq!(times, [(JUNE_NS, 5_000_000)]);
            assert_eq!(notices[0], Notice::UnreadableTime(unreadable.to_owned()));
        }

        let alone = write(Layout::Separated(','), &rows(&[row]), "\n");
        let error = format::read(alone.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(unreadable) && error.contains(advice), "{error}");
    }
}

#[test]
fn an_unreadable_end_is_not_an_open_span_and_no_other_cell_is_quoted() {
    let table = "trace_id,span_id,name,start,end,password\n\
                 0a,0b,lend,2025-06-01 00:00:00,2025-06-01 00:00:01 IST,opensesame\n";
    let error = format::read(table.as_bytes()).unwrap_err().to_string();
    assert!(error.contains("IST") && !error.contains("opensesame"), "{error}");

    for text in ["user,password\nann,opensesame\n", "db://app:opensesame-and-more@host\n"] {
        let error = format::read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("begins with") && !error.contains("opens"), "{error}");
    }
}

#[test]
fn an_epoch_timestamp_wins_over_a_date_without_a_zone() {
    let end_ns = JUNE_NS + 5_000_000;
    let table = |names: &str, cells: &str| {
        read_text(&format!(
            "trace_id,span_id,name,{names}\n0a,0b,lend,2025-05-31 17:00:00,{cells}\n"
        ))
    };
    let exact = (vec![(JUNE_NS, 5_000_000)], vec![]);
    assert_eq!(table("timestamp,start_time_ns,end_time_ns", &format!("{JUNE_NS},{end_ns}")), exact);
    assert_eq!(
        table("start_time,start_ms,duration_ms", &format!("{},5", JUNE_NS / 1_000_000)),
        exact
    );
    assert_eq!(table("timestamp,start_utc,duration_ms", "2025-06-01T00:00:00Z,5"), exact);
    assert_eq!(table("start_time,end_time_ns", &end_ns.to_string()).1, [Notice::MixedZones(1)]);
}

#[test]
fn a_row_of_units_may_repeat_the_unit_in_a_name() {
    let text =
        "trace_id,span_id,name,start_time,duration_ms\n,,,,ms\n0a,0b,lend,2025-06-01 00:00:00,5\n";
    assert_eq!(read_text(text), (vec![(JUNE_NS, 5_000_000)], vec![]));
}
