//! The files of the receiver: whole under their own names, numbered when they are rotated, and
//! readable after a kill.

use std::fs;
use std::path::{Path, PathBuf};

use prost14::Message as _;
use raftlens_net::internal::receiver::{Receiver, ReceiverError, Settings};

use super::client::post;
use super::{PROTOBUF, Running, lines, names, read, request, runtime, settings};

fn listing(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn start_error(settings: Settings) -> ReceiverError {
    runtime().block_on(Receiver::start(settings)).unwrap_err()
}

#[test]
fn acknowledged_spans_are_in_the_part_file_which_is_renamed_when_complete() {
    let running = Running::start(|settings| settings.is_synced = true);
    let directory = running.directory.path().to_owned();
    let part = directory.join("out.otlp.jsonl.part");
    for id in 1..=3 {
        assert_eq!(post(running.http(), PROTOBUF, &request(&[id]).encode_to_vec()).status, 200);
        assert_eq!(read(&part).spans.len(), usize::from(id), "before the recorder ends");
    }
    assert_eq!(listing(&directory), ["out.otlp.jsonl.part"]);
    let Running { runtime, receiver, directory: _kept } = running;
    let counts = runtime.block_on(receiver.stop()).unwrap();
    assert_eq!(listing(&directory), ["out.otlp.jsonl"]);
    assert_eq!(counts.files, [directory.join("out.otlp.jsonl")]);
    assert_eq!(counts.bytes, fs::metadata(&counts.files[0]).unwrap().len());
}

#[test]
fn existing_files_are_not_modified() {
    let running = Running::start(|_| {});
    let path = running.directory.path().join("out.otlp.jsonl");
    let in_use = start_error(settings(running.directory.path()));
    assert!(matches!(in_use, ReceiverError::OutputInUse(_)), "{in_use}");
    let (_, _) = {
        let Running { runtime, receiver, directory } = running;
        runtime.block_on(receiver.stop()).unwrap();
        fs::write(&path, "mine").unwrap();
        let there = start_error(settings(directory.path()));
        assert!(matches!(there, ReceiverError::OutputExists(_)), "{there}");
        assert_eq!(fs::read_to_string(&path).unwrap(), "mine");
        fs::remove_file(&path).unwrap();
        fs::write(directory.path().join("out.otlp.jsonl.part"), "left").unwrap();
        let left = start_error(settings(directory.path()));
        assert!(matches!(left, ReceiverError::OutputLeft(_)), "{left}");
        let none = start_error(settings(&directory.path().join("none")));
        assert!(matches!(none, ReceiverError::Output { .. }), "{none}");
        (runtime, directory)
    };
}

#[test]
fn full_files_are_numbered_and_the_oldest_go() {
    let running = Running::start(|settings| {
        settings.rotate_bytes = Some(1);
        settings.most_files = Some(2);
    });
    let directory = running.directory.path().to_owned();
    // Like ours, but not.
    fs::write(directory.join("out-7.otlp.jsonl"), "").unwrap();
    for id in 1..=4 {
        assert_eq!(post(running.http(), PROTOBUF, &request(&[id]).encode_to_vec()).status, 200);
    }
    let Running { runtime, receiver, directory: kept } = running;
    let counts = runtime.block_on(receiver.stop()).unwrap();
    let expected = ["out-000003.otlp.jsonl", "out-000004.otlp.jsonl"];
    let paths: Vec<PathBuf> = expected.iter().map(|name| directory.join(name)).collect();
    assert_eq!(counts.files, paths);
    assert_eq!(
        listing(&directory),
        [".out.otlp.jsonl.rotated", expected[0], expected[1], "out-7.otlp.jsonl"]
    );
    assert_eq!(names(&read(&paths[0])), ["span 3"]);
    assert_eq!(names(&read(&paths[1])), ["span 4"]);
    drop(kept);
}

#[test]
fn the_file_of_a_killed_recorder_is_completed_without_its_truncated_line() {
    let directory = tempfile::tempdir().unwrap();
    let (whole, cut) = (lines(&[1]), lines(&[2]));
    let left = [&whole[..], &cut[..cut.len() / 2]].concat();
    fs::write(directory.path().join("out.otlp.jsonl.part"), left).unwrap();
    fs::write(directory.path().join("out-000041.otlp.jsonl"), &whole).unwrap();
    let mut settings = settings(directory.path());
    settings.rotate_bytes = Some(1 << 30);
    let runtime = runtime();
    let receiver = runtime.block_on(Receiver::start(settings)).unwrap();
    let counts = runtime.block_on(receiver.stop()).unwrap();
    let completed = directory.path().join("out-000042.otlp.jsonl");
    assert_eq!(fs::read(&completed).unwrap(), whole);
    assert_eq!(counts.files, [completed], "an empty file is not kept");
    assert_eq!(listing(directory.path()), ["out-000041.otlp.jsonl", "out-000042.otlp.jsonl"]);
}

/// Runs a recorder that gets one request for each ID.
fn record(settings: Settings, ids: &[u8]) {
    let runtime = runtime();
    let receiver = runtime.block_on(Receiver::start(settings)).unwrap();
    for id in ids {
        let status =
            post(receiver.http().unwrap(), PROTOBUF, &request(&[*id]).encode_to_vec()).status;
        assert_eq!(status, 200);
    }
    runtime.block_on(receiver.stop()).unwrap();
}

#[test]
fn a_file_that_no_recorder_left_is_refused_whole() {
    let line = lines(&[1]);
    let indented = b"{\"resourceSpans\": [\n  {\"scopeSpans\": []}\n]}\n";
    let anywhere = [&indented[..], &line[..line.len() / 2], &[&line[..], b"a note"].concat(), b"{"]
        .map(<[u8]>::to_vec);
    let as_output = [line.trim_ascii_end().to_vec(), [&line[..], &line[..40]].concat()];

    let mut cases =
        Vec::from_iter(as_output.iter().map(|content| ("out.otlp.jsonl", None, content)));
    for content in &anywhere {
        cases.push(("out.otlp.jsonl", None, content));
        cases.push(("out.otlp.jsonl.part", None, content));
        cases.push(("out.otlp.jsonl.part", Some(1), content));
    }

    for (name, rotate_bytes, content) in cases {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(name), content).unwrap();
        let mut settings = settings(directory.path());
        settings.rotate_bytes = rotate_bytes;

        assert!(start_error(settings).to_string().contains("already exists"));
        assert_eq!(listing(directory.path()), [name]);
        assert_eq!(fs::read(directory.path().join(name)).unwrap(), *content);
    }
}

#[test]
fn a_complete_request_without_its_line_break_is_continued() {
    let directory = tempfile::tempdir().unwrap();
    let left = [lines(&[1]), lines(&[2])].concat();
    fs::write(directory.path().join("out.otlp.jsonl.part"), left.trim_ascii_end()).unwrap();

    record(settings(directory.path()), &[3]);
    let traces = read(&directory.path().join("out.otlp.jsonl"));
    assert_eq!(names(&traces), ["span 1", "span 2", "span 3"]);
}

#[test]
fn the_limit_on_files_spans_restarts_and_spares_those_of_the_user() {
    let directory = tempfile::tempdir().unwrap();
    let path = |number: u32| directory.path().join(format!("out-{number}.otlp.jsonl"));
    let run = |ids: &[u8]| {
        let mut settings = settings(directory.path());
        (settings.rotate_bytes, settings.most_files) = (Some(1), Some(2));
        record(settings, ids);
    };

    // An export that is named after its month, and a recorded file that the user has replaced.
    fs::write(path(202_603), lines(&[9])).unwrap();
    run(&[1, 2]);
    fs::write(path(202_604), "edited").unwrap();
    run(&[3, 4, 5]);

    let left = Vec::from_iter((202_603..=202_608).filter(|number| path(*number).exists()));
    assert_eq!(left, [202_603, 202_604, 202_607, 202_608]);
}
