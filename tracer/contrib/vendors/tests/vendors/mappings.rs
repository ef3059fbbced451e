//! Mappings: the documented example, the built-in ones, errors, and the round trip of inference.

use std::fs;
use std::path::{Path, PathBuf};

use expect_test::expect;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use raftlens_formats::internal::format::{Notice, stream_as};
use raftlens_formats::{InputFormat, ReadOptions};
use raftlens_model::{Status, TraceSet, Value};
use raftlens_vendors::mapping::{Mapping, MappingErrorKind};

const START_NS: u64 = 1_790_000_000_000_000_000;
const MS: u64 = 1_000_000;

fn read(input: &[u8], format: &InputFormat) -> (TraceSet, Vec<Notice>) {
    let (report, notices) = stream_as(input, format, ReadOptions::default()).unwrap().read_to_end();
    assert!(report.error.is_none(), "{:?}", report.error);
    (report.traces, notices)
}

/// Parses a mapping, and checks that it survives being printed.
fn mapping(toml: &str) -> InputFormat {
    let mapping: Mapping = toml.parse().unwrap_or_else(|error| panic!("{error}\n{toml}"));
    assert_eq!(mapping.to_string().parse(), Ok(mapping.clone()), "{mapping}");
    mapping.into()
}

/// Formats each span as `name start+duration <parent`, in milliseconds since the first start.
fn outline(traces: &TraceSet) -> Vec<String> {
    let first_ns = traces.spans.iter().map(|span| span.start_ns).min().unwrap_or(0);
    let lines = traces.spans.iter().map(|span| {
        let parent = traces.spans.iter().find(|other| {
            (other.trace_id, Some(other.span_id)) == (span.trace_id, span.parent_span_id)
        });
        let parent = parent.map_or(String::new(), |parent| format!(" <{}", parent.name));
        let (start, duration) = ((span.start_ns - first_ns) / MS, span.duration_ns() / MS);
        format!("{} {start}+{duration}{parent}", span.name)
    });
    lines.collect()
}

/// Returns the files in a directory of this package and below it.
fn files(directory: &str) -> Vec<PathBuf> {
    let (mut pending, mut found) = (vec![PathBuf::from(directory)], Vec::new());
    while let Some(path) = pending.pop() {
        match fs::read_dir(&path) {
            Ok(entries) => pending.extend(entries.map(|entry| entry.unwrap().path())),
            Err(_) => found.push(path),
        }
    }
    found
}

#[test]
fn the_documented_example_reads_an_unknown_format() {
    let page = fs::read_to_string("../../../docs/mappings.md").unwrap();
    let block = |language: &str| {
        page.split_once(&format!("```{language}\n")).unwrap().1.split_once("```").unwrap().0
    };
    let (json, toml) = (block("json").as_bytes(), block("toml"));
    assert!(toml.lines().count() <= 15);
    assert!(raftlens_formats::read(json).is_err(), "it is readable without a mapping");

    let (traces, notices) = read(json, &mapping(toml));
    assert_eq!(notices, []);
    assert_eq!(outline(&traces), ["invoice 0+9", "charge visa 2+5 <invoice"]);
    let [invoice, charge] = &traces.spans[..] else { unreachable!() };
    assert_eq!((invoice.start_ns, invoice.span_id.0), (START_NS, 1));
    assert_eq!((&invoice.status, &charge.status), (&Status::Ok, &Status::Error("declined".into())));
    assert_eq!(invoice.text("original.trace_id"), Some("r-17"));
    assert_eq!((invoice.text("host.name"), invoice.attribute("clk")), (Some("b1"), None));
    assert_eq!(traces.resources[charge.resource as usize].service_name(), Some("billing"));
}

#[test]
fn each_vendor_fixture_is_read_when_detected_named_or_passed() {
    let mut unused_mappings = files("src/mappings");
    for path in files("tests/vendors/mapped") {
        let (name, fixture) =
            (path.file_stem().unwrap().to_str().unwrap(), fs::read(&path).unwrap());
        let (traces, notices) = read(&fixture, &InputFormat::default());
        let (root, child) = match name {
            "alibaba" => ("http cart", "db postgres"),
            "xray" => ("shop", "postgres"),
            _ => ("GET /cart/{id}", "postgres"),
        };
        assert_eq!(
            outline(&traces),
            [format!("{root} 0+9"), format!("{child} 2+5 <{root}")],
            "{name}"
        );
        assert_eq!(traces.resources[0].service_name(), Some("shop"), "{name}");
        // Alibaba's data has no status.
        assert_eq!(matches!(traces.spans[1].status, Status::Error(_)), name != "alibaba", "{name}");
        assert_eq!(read(&fixture, &name.parse().unwrap()).0, traces, "{name}");

        let Some(index) =
            unused_mappings.iter().position(|file| file.file_stem() == path.file_stem())
        else {
            continue;
        };
        let toml = fs::read_to_string(unused_mappings.swap_remove(index)).unwrap();
        assert_eq!(read(&fixture, &mapping(&toml)).0, traces, "{name}");
        // `skywalking` has no mapping, so that the generic reader is on its own.
        let unaided =
            stream_as(&fixture[..], &"skywalking".parse().unwrap(), ReadOptions::default());
        let (report, unaided_notices) = unaided.unwrap().read_to_end();
        assert_ne!((report.traces, unaided_notices), (traces, notices), "{name} needs no mapping");
    }
    assert_eq!(unused_mappings, [] as [PathBuf; 0], "these have no fixture");
}

#[test]
fn hints_match_in_any_spelling_and_rank_around_the_common_names() {
    let toml = r#"
        partial = true
        [[hints]]
        match = "box_id"
        when = { box_id = "b?" }
        name = { template = "{Verb} {target.path}" }
        duration_unit = "s"
        drop = "verb"
        [[hints]]
        match = "box_id"
        fallback = true
        name = "box_id"
        duration = { path = "cost", unit = "ms" }
        [[envelopes]]
        match = "batch.0.*"
        trace_id = "ref"
        skip = "copy""#;
    let span = |id: u8, rest: &str| format!(r#"{{"span_id":{id},"start":1790000000000,{rest}}}"#);
    let json = format!(
        r#"{{"ref":"0a","batch":[{},{},{}],"Copy":[{}]}}"#,
        span(1, r#""boxId":"b1","name":"no","VERB":"GET","target":{"path":"/a"},"duration":2"#),
        span(
            2,
            r#""boxId":"b10","name":"own","verb":"GET","target":{"path":"/b"},"duration_ms":3,"cost":9"#
        ),
        span(3, r#""boxId":"c","cost":4"#),
        span(4, r#""name":"copy","duration_ms":1"#),
    );
    let (traces, _) = read(json.as_bytes(), &mapping(toml));
    assert_eq!(outline(&traces), ["GET /a 0+2000", "own 0+3", "c 0+4"]);
    assert!(traces.spans.iter().all(|span| span.trace_id.0 == 10));
    assert_eq!((traces.spans[0].text("VERB"), traces.spans[1].text("verb")), (None, Some("GET")));
}

/// Infers a mapping and reads the input again with it; returns whether there was one.
fn check_round_trip(input: &[u8]) -> bool {
    let outcome = |format: &InputFormat| {
        let (report, notices) =
            stream_as(input, format, ReadOptions::default()).ok()?.read_to_end();
        Some((report.traces, notices))
    };
    let Some((inferred, notices)) = outcome(&"infer".parse().unwrap()) else { return false };
    let toml = notices.iter().find(|notice| matches!(notice, Notice::InferredMapping(_)));
    assert_eq!(toml.is_some(), !inferred.spans.is_empty());
    let Some(toml) = toml.map(Notice::to_string) else { return false };
    assert_eq!(outcome(&mapping(&toml)).unwrap().0, inferred, "{toml}");
    true
}

#[test]
fn an_inferred_mapping_gives_the_same_spans_for_every_fixture() {
    for path in files("tests/vendors/inferred") {
        assert!(check_round_trip(&fs::read(&path).unwrap()), "{path:?}");
    }
    let is_small_data = |path: &&PathBuf| {
        path.extension().is_none_or(|extension| extension != "rs")
            && fs::metadata(path).unwrap().len() < 64 << 10
    };
    let all = [
        files("../../formats/tests"),
        files("../../tests"),
        files("../logs/tests"),
        files("../../../tests/fuzz/seeds"),
    ]
    .concat();
    let inferred = all.iter().filter(is_small_data);
    assert!(inferred.filter(|path| check_round_trip(&fs::read(path).unwrap())).count() > 10);
}

#[test]
#[ignore = "long: a search over many seeds"]
fn an_inferred_mapping_gives_the_same_spans_for_generated_records_long_test() {
    const KEYS: [&str; 16] = [
        "op",
        "step.name",
        "na\"me\n name",
        "took_ms",
        "latency",
        "start_us",
        "end_us",
        "ts",
        "run_id",
        "row_key",
        "parent_key",
        "depth",
        "steps",
        "items",
        "timing",
        "inputs",
    ];
    let key = || prop::sample::select(&KEYS[..]).prop_map(str::to_owned);
    let object = move |value: BoxedStrategy<serde_json::Value>| {
        prop::collection::vec((key(), value), 2..9).prop_map(serde_json::Value::from_iter)
    };
    let scalar = prop_oneof![
        (0..4_u64).prop_map(Into::into),
        (0..9_000_u64).prop_map(|us| (START_NS / 1_000 + us).into()),
        "[ab]?".prop_map(Into::into),
    ];
    let value = scalar.prop_recursive(3, 24, 3, move |inner| {
        let list = prop::collection::vec(object(inner.clone()), 1..3).prop_map(Into::into);
        prop_oneof![object(inner), list]
    });
    let inferred = std::cell::Cell::new(0);
    let config = Config { cases: 300, failure_persistence: None, ..Config::default() };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let outcome = runner.run(&prop::collection::vec(object(value.boxed()), 1..5), |records| {
        let text: String = records.iter().map(|record| format!("{record}\n")).collect();
        inferred.set(inferred.get() + usize::from(check_round_trip(text.as_bytes())));
        Ok(())
    });
    outcome.unwrap();
    assert!(inferred.get() > 50, "only {} inputs had spans", inferred.get());
}

#[test]
fn lists_under_many_different_keys_share_one_inferred_rule() {
    let list = |run: u8| format!(r#""r{run}":[{{"op":"get","took_ms":1}}]"#);
    let text = format!("{{{}}}", (0..100).map(list).collect::<Vec<_>>().join(","));
    let (traces, notices) = read(text.as_bytes(), &InputFormat::default());
    assert_eq!(traces.spans.len(), 100);
    assert!(notices[1].to_string().starts_with("[[spans]]\npath = \"*\"\n"), "{}", notices[1]);
    assert!(check_round_trip(text.as_bytes()));
}

#[test]
fn a_stated_unit_wins_over_the_magnitude_of_a_timestamp() {
    // An uptime of half an hour in nanoseconds looks like a date in milliseconds.
    let csv = b"op,a,b\nget,1790000000000,1790005000000\n";
    for epoch in ["", ", epoch = \"trace\""] {
        let toml = format!("[[spans]]\nend = 'b'\nstart = {{ path = 'a', unit = 'ns'{epoch} }}");
        let span = &read(csv, &mapping(&toml)).0.spans[0];
        assert_eq!((span.start_ns, span.duration_ns()), (1_790_000_000_000, 5 * MS), "{toml}");
    }
}

#[test]
fn mapped_fields_win_over_common_field_names() {
    let json = br#"{"a":"get","i":"1.2","d":5,"rc":0,"name":"ann","duration_ns":1,"error":true,"parent_id":"9",
        "service":"x","resource":"y","meta":{},"context":{"trace_id":"e","span_id":"f"}}"#;
    let toml = "[[spans]]\nname = 'a'\nspan_id = 'i'\nduration = { path = 'd', unit = 'ms' }\n\
                status = { path = 'rc', values = { 0 = 'ok' } }";
    let span = &read(json, &mapping(toml)).0.spans[0];
    assert_eq!((&*span.name, span.duration_ns(), span.parent_span_id), ("get", 5 * MS, None));
    assert_eq!((&span.status, span.text("original.span_id")), (&Status::Ok, Some("1.2")));
    assert_eq!(span.attribute("original.duration_ns"), Some(&Value::Int(1)));
}

#[test]
fn rules_select_records_by_path_and_content() {
    let json = br#"{"inputs":{"job":{"k":"job","n":"buy","d":9,"by":{"pay":{"d":5}}}},
        "job":{"k":"job","n":"elsewhere","d":1},"more":[{"k":"note","n":"skipped","d":1}]}"#;
    let toml = r#"
        [[spans]]
        path = ["inputs.job", "more"]
        when = { k = "job" }
        name = "n"
        duration = { path = "d", unit = "ms" }
        [[spans]]
        path = "by"
        name = "$key"
        duration = { path = "d", unit = "ms" }"#;
    assert_eq!(outline(&read(json, &mapping(toml)).0), ["buy 0+9", "pay 0+5 <buy"]);
}

#[test]
fn a_typo_in_any_entry_is_reported() {
    let toml = "[[spans]]\nname = 'op'\nduration = 'd'\nstatus = 'rc'\nstatus_message = 'wyh'\n\
        attributes = { host = 'bxo', zone = 'az' }\nrename = { usr = 'user' }\ndrop = ['tokn', 'why']";
    let unused = |status: &str| {
        let csv = format!("op,d,rc,why,box,az\nget,5ms,{status},declined,b1,z1\n");
        let entries =
            read(csv.as_bytes(), &mapping(toml)).1.into_iter().filter_map(|notice| match notice {
                Notice::UnusedMapping { entry, .. } => Some(entry),
                _ => None,
            });
        entries.collect::<Vec<_>>()
    };

    let others = [r#"attributes."host" = "bxo""#, r#"rename."usr""#, r#"drop = "tokn""#];
    assert_eq!(unused("ok"), others);
    assert_eq!(unused("error"), [&[r#"status_message = "wyh""#][..], &others].concat());
}

#[test]
fn entries_that_match_nothing_are_reported() {
    let toml = "[[spans]]\nname = 'opp'\nduration = 'd'\n[[spans]]\npath = 'jobs'\nduration = 'd'";
    let (traces, notices) = read(b"op,d\nget,5ms\nput,\n", &mapping(toml));
    assert_eq!(traces.spans.len(), 1);
    let unused = |entry: &str, keys: &[&str]| Notice::UnusedMapping {
        entry: entry.to_owned(),
        available: keys.iter().map(|key| key.to_string()).collect(),
    };
    let expected = [
        unused(r#"name = "opp""#, &["op", "d"]),
        unused(r#"[[spans]] with path = "jobs""#, &["."]),
        Notice::NoSpans(1),
    ];
    assert_eq!(notices[..3], expected);
}

#[test]
fn values_of_the_wrong_kind_are_reported_with_an_example() {
    let toml = "[[spans]]\nname = 'op'\nstart = 'ok'\nduration = 'd'";
    let (_, notices) = read(br#"{"op":{"verb":"get"},"ok":"Y","d":"5ms"}"#, &mapping(toml));
    let invalid = |entry: &str, example: &str| Notice::InvalidMappedValue {
        entry: entry.to_owned(),
        example: example.to_owned(),
    };
    let expected = [
        invalid(r#"name = "op""#, "an object with the keys verb"),
        invalid(r#"start = "ok""#, r#""Y""#),
    ];
    assert_eq!(notices[..2], expected);
}

#[test]
fn times_may_have_any_unit_and_epoch() {
    // .NET counts ticks of 100 ns from the year 1.
    const TICKS: &str = "start = { path = 'a', unit = '100ns', epoch = -62135596800 }\nend = 'b'";
    const OFFSET: &str = "start = { path = 'a', unit = 'ms', epoch = { path = '../t0' } }";
    let minutes = format!("{OFFSET}\nduration = {{ path = 'b', unit = 'min' }}");
    for (fields, row, expected) in [
        (TICKS, r#""a":639255968000000001,"b":639255968000050001"#, (100, 5 * MS)),
        (&minutes, r#""a":2,"b":1.5"#, (502 * MS, 90_000 * MS)),
        (&format!("{OFFSET}\nend = 'b'"), r#""a":2.5,"b":7.5"#, (502_500_000, 5 * MS)),
    ] {
        let json = format!(r#"{{"t0":"2026-09-21T14:13:20.5Z","rows":[{{{row}}}]}}"#);
        let toml = format!("[[spans]]\npath = 'rows'\n{fields}");
        let span = &read(json.as_bytes(), &mapping(&toml)).0.spans[0];
        assert_eq!((span.start_ns - START_NS, span.duration_ns()), expected, "{toml}");
    }
}

#[test]
fn invalid_mappings_are_rejected_with_their_line() {
    for (toml, expected) in [
        ("", expect!["line 1: a mapping needs a [[spans]] table"]),
        (
            "name = 'a'",
            expect![
                "line 1: unknown key `name`; expected one of: [[spans]], partial, [[hints]], [[envelopes]]"
            ],
        ),
        (
            "[[spans]]\nname = op",
            expect!["line 2: invalid TOML: string values must be quoted, expected literal string"],
        ),
        (
            "[[spans]]\nname = 'a'",
            expect!["line 1: [[spans]] needs `duration`, or `start` and `end`"],
        ),
        (
            "[[spans]]\nduration = 5",
            expect!["line 2: `duration` must be a path in quotes, or a table"],
        ),
        (
            "[[spans]]\n\nduration = { path = 'd', unit = 'days' }",
            expect![[
                r#"line 3: `unit` must be "ns", "us", "ms", "s", "min", "h" or "d", or a multiple such as "100ns""#
            ]],
        ),
        (
            "[[spans]]\nduration = { unit = 'ms' }",
            expect!["line 2: `duration` must be a table with either `path` or `template`"],
        ),
        (
            "[[spans]]\nname = { path = 'n', unit = 'ms' }",
            expect!["line 2: unknown key `unit`; expected one of: path, template, values"],
        ),
        (
            "[[spans]]\nname = { template = '{a' }",
            expect!["line 2: `template` must be text with a `}` for each `{`"],
        ),
        ("[[spans]]\nstart = { path = 't', epoch = 5 }", expect!["line 2: `epoch` needs `unit`"]),
        (
            "[[spans]]\nstatus = { path = 's', values = { 1 = 'bad' } }",
            expect![[r#"line 2: `1` must be "ok", "error" or "unset""#]],
        ),
        (
            "[[spans]]\nduration = 'd'\nparent_id = 'p'",
            expect!["line 1: `parent_id` needs `span_id`"],
        ),
        (
            "partial = true\n[[spans]]\nname = 'n'",
            expect!["line 2: each table of a partial mapping needs `match`"],
        ),
        ("[[hints]]\nmatch = 'a'", expect!["line 1: this table needs `partial = true`"]),
        (
            "partial = true\n[[hints]]\nmatch = 'a'\nskip = 'b'",
            expect![
                "line 4: unknown key `skip`; expected one of: fallback, trace_id, span_id, name, start, end, duration, duration_unit, service, kind, status, drop, match, unless, when, when_unit"
            ],
        ),
        (
            "[[spans]]\nduration = { path = 'd', unit = '0ms' }",
            expect![[
                r#"line 2: `unit` must be "ns", "us", "ms", "s", "min", "h" or "d", or a multiple such as "100ns""#
            ]],
        ),
        (
            "partial = true\n[[spans]]\npath = 'a'",
            expect!["line 3: `path` must be absent from a partial mapping"],
        ),
    ] {
        expected.assert_eq(&toml.parse::<Mapping>().unwrap_err().to_string());
    }
    let error = "[[spans]]\nstrat = 't'".parse::<Mapping>().unwrap_err();
    assert!(matches!(error.kind, MappingErrorKind::UnknownKey { key, .. } if key == "strat"));
}

#[test]
fn every_named_format_is_documented_and_survives_any_input() {
    let page = fs::read_to_string(Path::new("../../../docs/formats.md")).unwrap();
    let paths = [files("tests/vendors/mapped"), files("tests/vendors/inferred")].concat();
    let mut inputs: Vec<Vec<u8>> = paths.iter().map(|path| fs::read(path).unwrap()).collect();
    inputs.extend(["", "\n", "{", "[]", "a: b\n", "\u{0}\u{1}"].map(Vec::from));
    for name in InputFormat::names() {
        assert!(page.contains(&format!("`{name}`")), "docs/formats.md lacks {name}");
        let format: InputFormat = name.parse().unwrap();
        for input in &inputs {
            let stream = stream_as(&input[..], &format, ReadOptions::default());
            // A stream ends after its first error.
            assert!(stream.map_or(0, |stream| stream.filter(Result::is_err).count()) <= 1);
        }
    }
    assert!("jeager".parse::<InputFormat>().unwrap_err().to_string().contains("jaeger"));
}
