//! Every member of an archive is read or reported, and damage in compressed input is never silent.

use std::io::Write as _;

use expect_test::expect;
use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use proptest::prelude::*;
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::Notice;
use raftlens_logs::readers::name_file;
use raftlens_tracer::format::{ReadOptions, Warning};
use raftlens_tracer::model::{Value, find};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;

use crate::config;
use crate::encoding::{gzip, zstd};

const SPANS_PER_MEMBER: usize = 20;

#[derive(Clone, Default)]
pub(crate) struct Member {
    name: String,
    content: Vec<u8>,
    method: u16,
    flags: u16,
    is_zip64: bool,
}

impl Member {
    pub(crate) fn deflated(name: &str, content: Vec<u8>) -> Member {
        Member { name: name.to_owned(), content, method: 8, ..Member::default() }
    }
}

/// Writes a tar archive of files, each after its path.
pub(crate) fn tar(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, *content).unwrap();
    }
    archive.into_inner().unwrap()
}

/// Writes an archive after PKWARE's APPNOTE. Flag 8 puts the CRC and the sizes behind the data.
pub(crate) fn zip(members: &[Member]) -> Vec<u8> {
    let le = |number: usize, bytes: usize| number.to_le_bytes()[..bytes].to_vec();
    let (mut archive, mut directory) = (Vec::new(), Vec::new());
    for Member { name, content, method, flags, is_zip64 } in members {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(content).unwrap();
        let data = if *method == 8 { encoder.finish().unwrap() } else { content.clone() };
        let mut crc = Crc::new();
        crc.update(content);
        let (sizes, extra) = match is_zip64 {
            true => (
                vec![0xff; 8],
                [le(1, 2), le(16, 2), le(content.len(), 8), le(data.len(), 8)].concat(),
            ),
            false => ([le(data.len(), 4), le(content.len(), 4)].concat(), Vec::new()),
        };
        let sums = [le(crc.sum() as usize, 4), sizes].concat();
        let header = |sums: &[u8]| {
            let start =
                [le(45, 2), le((*flags).into(), 2), le((*method).into(), 2), le(0, 4)].concat();
            [&start, sums, &le(name.len(), 2), &le(extra.len(), 2)].concat()
        };
        let (offset, name) = (le(archive.len(), 4), name.as_bytes());
        directory.extend(
            [b"PK\x01\x02\x2d\x00", &header(&sums)[..], &[0; 10], &offset, name, &extra].concat(),
        );
        let local = header(if flags & 8 == 0 { &sums } else { &[0; 12] });
        archive.extend([b"PK\x03\x04", &local[..], name, &extra, &data].concat());
        if flags & 8 != 0 {
            archive.extend([b"PK\x07\x08", &sums[..]].concat());
        }
    }
    let count = le(members.len(), 2);
    let end =
        [&[0; 4], &count[..], &count, &le(directory.len(), 4), &le(archive.len(), 4), &[0; 2]]
            .concat();
    [&archive, &directory, &b"PK\x05\x06"[..], &end].concat()
}

/// Returns spans in one of four formats; two are tables with different columns.
fn content(member: usize, format: usize) -> Vec<u8> {
    let ids = (0..SPANS_PER_MEMBER).map(|index| format!("a{member:015x}{index:016x}"));
    let rows = |row: &dyn Fn(String) -> String| ids.clone().map(row).collect::<Vec<_>>();
    let text = match format {
        0 => rows(&|id| format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{{"traceId":"{id}","spanId":"00000000000000b1","name":"lend","startTimeUnixNano":"1748736000000000000","endTimeUnixNano":"1748736000005000000"}}]}}]}}]}}"#)).join("\n"),
        1 => format!("[{}]", rows(&|id| format!(r#"{{"traceId":"{id}","id":"00000000000000b1","name":"lend","timestamp":1748736000000000,"duration":5000}}"#)).join(",")),
        2 => format!("trace_id,span_id,name,start_ms,duration_ms\n{}", rows(&|id| format!("{id},b1,lend,1748736000000,5")).join("\n")),
        _ => format!("duration_us;name;span_id;trace_id;start_ms\n{}", rows(&|id| format!("5000;lend;b1;{id};1748736000000")).join("\n")),
    };
    text.into_bytes()
}

fn members(count: usize, random: &mut SmallRng) -> Vec<Member> {
    let member = |index| {
        let content = content(index, random.random_range(0..4));
        Member {
            name: format!("day/{index}.dat"),
            content: if random.random_ratio(1, 4) { gzip(&content) } else { content },
            method: 8 * random.random_range(0..2),
            flags: 8 * random.random_range(0..2),
            is_zip64: random.random_ratio(1, 4),
        }
    };
    (0..count).map(member).collect()
}

/// Returns the number of correct spans, and the errors and notices. Both ways to read must agree.
fn read(bytes: &[u8]) -> (usize, String) {
    let (report, notices) = format::read_with_notices(bytes, ReadOptions::default());
    if report.error.is_none() {
        let mut stream = format::stream(bytes).unwrap();
        let streamed: usize = stream.by_ref().map(|batch| batch.unwrap().spans.len()).sum();
        assert_eq!((streamed, &stream.notices()), (report.traces.spans.len(), &notices));
    }
    let damage = report.warnings.iter().filter(|it| matches!(it, Warning::DamagedFile(_)));
    let messages = notices
        .iter()
        .map(Notice::to_string)
        .chain(damage.map(Warning::to_string))
        .chain(report.error.map(|error| error.to_string()));
    let correct = report.traces.spans.iter().filter(|span| span.duration_ns() == 5_000_000);
    (correct.count(), messages.collect::<Vec<_>>().join("\n"))
}

proptest! {
    #![proptest_config(config(100))]

    #[test]
    fn members_of_any_format_are_read(count in 1..6_usize, seed: u64) {
        let archive = zip(&members(count, &mut SmallRng::seed_from_u64(seed)));
        prop_assert_eq!(read(&archive), (count * SPANS_PER_MEMBER, String::new()));
    }

    #[test]
    fn a_damaged_archive_loses_nothing_silently(count in 1..5_usize, seed: u64, is_truncated: bool) {
        let random = &mut SmallRng::seed_from_u64(seed);
        let mut archive = zip(&members(count, random));
        let at = random.random_range(4..archive.len());
        match is_truncated {
            true => archive.truncate(at),
            false => archive[at] ^= 1 << random.random_range(0..8),
        }
        let (spans, messages) = read(&archive);
        prop_assert!(spans == count * SPANS_PER_MEMBER || messages.contains("archive"), "{} {}", spans, messages);
        prop_assert!(is_truncated || spans >= (count - 1) * SPANS_PER_MEMBER, "{} {}", spans, messages);
    }

    #[test]
    fn truncated_gzip_and_zstd_are_errors(format in 0..4_usize, is_gzip: bool, seed: u64) {
        let compress = if is_gzip { gzip } else { zstd };
        let whole = compress(&content(0, format));
        let length = SmallRng::seed_from_u64(seed).random_range(1..whole.len());
        prop_assert!(format::read(&whole[..length]).is_err());
    }
}

#[test]
fn a_member_that_cannot_be_read_is_named() {
    let intact = Member { name: "a".into(), content: content(0, 0), ..Member::default() };
    let other = Member { name: "b.json".into(), content: content(1, 1), ..Member::default() };
    for (member, expected) in [
        (Member { flags: 1, ..other.clone() }, "encrypted"),
        (Member { method: 14, ..other.clone() }, "not supported: 14; extract it"),
        (Member { content: b"Dear all".to_vec(), ..other.clone() }, "no known format"),
        (Member { content: zip(std::slice::from_ref(&intact)), ..other.clone() }, "nested"),
        (
            Member { content: other.content[..60].to_vec(), ..other.clone() },
            "before it is complete",
        ),
    ] {
        let (spans, messages) = read(&zip(&[member, intact.clone()]));
        assert_eq!(spans, SPANS_PER_MEMBER, "{messages}");
        assert!(messages.contains("b.json") && messages.contains(expected), "{messages}");
    }
}

#[test]
fn members_that_share_a_name_are_all_read() {
    let member =
        |index| Member { name: "a".into(), content: content(index, 0), ..Member::default() };
    assert_eq!(read(&zip(&[0, 1, 2].map(member))), (3 * SPANS_PER_MEMBER, String::new()));

    let appended = [0, 1].map(|index| tar(&[("a", &content(index, 0))])).concat();
    assert_eq!(read(&appended), (2 * SPANS_PER_MEMBER, String::new()));
}

#[test]
fn a_tar_archive_has_the_limits_of_a_zip_archive() {
    let (first, second) = (content(0, 0), content(1, 2));
    let long_path = format!("{}b.csv", "directory/".repeat(20));
    let whole = tar(&[("a.jsonl", &first), (&long_path, &second)]);
    assert_eq!(read(&gzip(&whole)), (2 * SPANS_PER_MEMBER, String::new()));

    let (spans, messages) = read(&whole[..whole.len() - 2_000]);
    assert_eq!(spans, SPANS_PER_MEMBER);
    expect!["the archive is truncated or its directory is damaged: any members after a.jsonl are missing; copy the file again; the rest of that file is skipped"].assert_eq(&messages);

    // Without the two blocks that end it, this looks like an archive that was cut between two members.
    let (spans, messages) = read(&whole[..whole.len() - 1_024]);
    assert!(spans == 2 * SPANS_PER_MEMBER && messages.contains("truncated"), "{messages}");

    let (spans, messages) = read(&tar(&[("inner.tar.gz", &gzip(&whole)), ("a.jsonl", &first)]));
    assert!(spans == SPANS_PER_MEMBER && messages.contains("nested"), "{messages}");
}

#[test]
fn logs_in_an_archive_keep_their_nodes_and_count_once() {
    let member = |name: &str, took: &str| Member {
        name: name.into(),
        content: format!(
            "2025-05-06 08:00:09.000125 W | wal: sync duration of {took}, expected less than 1s\n"
        )
        .into(),
        ..Member::default()
    };
    let archive = zip(&[member("n1.log", "2s"), member("n1.log.1", "2s"), member("n2.log", "3s")]);
    let mut traces = format::read(&archive[..]).unwrap().traces;
    name_file(&mut traces, "in/logs.zip");
    let syncs = traces.spans.iter().filter(|span| span.attribute("log.took_ns").is_some());
    let names = syncs.map(|span| {
        let attributes = &traces.resources[span.resource as usize].attributes;
        ["service.instance.id", "log.file.name"]
            .map(|key| find(attributes, key).and_then(Value::as_str).unwrap())
    });
    let expected = [["logs.zip/n1", "in/logs.zip/n1.log"], ["logs.zip/n2", "in/logs.zip/n2.log"]];
    assert_eq!(names.collect::<Vec<_>>(), expected);
}
