//! Tests of ordered, exactly-once reading, including after a kill, a full disk and corruption.

use std::fs::{self, OpenOptions};
use std::io::Write as _;

use super::*;
use crate::receiver::onward::Encoding;

fn request(number: u32, bytes: usize) -> Request {
    Request {
        arrived_ms: u64::from(number),
        spans: number,
        encoding: Encoding::Protobuf,
        body: vec![number as u8; bytes].into(),
    }
}

fn open(folder: &Path) -> (Arc<Queue>, Appender) {
    Queue::open(folder, 1 << 30).unwrap()
}

/// The numbers of all queued requests.
fn numbers(queue: &Arc<Queue>) -> Vec<u64> {
    let mut reader = queue.reader();
    std::iter::from_fn(|| reader.take().unwrap()).map(|taken| taken.request.arrived_ms).collect()
}

#[test]
fn reopening_replays_only_unconsumed_requests() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut appender) = open(folder.path());
    appender.add(&[request(1, 10), request(2, 0)], false).unwrap();
    appender.add(&[request(3, 100_000)], true).unwrap();
    let mut reader = queue.reader();
    let first = reader.take().unwrap().unwrap();
    assert_eq!(first.request, request(1, 10));
    queue.done(first.behind, first.waiting).unwrap();
    assert_eq!(queue.waiting().spans, 5);
    assert!(matches!(Queue::open(folder.path(), 1), Err(OpenError::InUse)));
    drop((queue, appender, reader));
    let (queue, mut appender) = open(folder.path());
    assert_eq!(numbers(&queue), [2, 3]);
    assert_eq!(queue.waiting().spans, 5);
    appender.add(&[request(4, 1)], false).unwrap();
    assert_eq!(numbers(&queue), [2, 3, 4]);
}

#[test]
fn recovery_discards_a_truncated_record() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut appender) = open(folder.path());
    appender.add(&[request(1, 10)], false).unwrap();
    drop((queue, appender));
    let path = file_path(folder.path(), 1);
    let mut half = Vec::new();
    record::write(&request(2, 50), &mut half);
    OpenOptions::new().append(true).open(&path).unwrap().write_all(&half[..40]).unwrap();
    let (queue, mut appender) = open(folder.path());
    appender.add(&[request(3, 5)], false).unwrap();
    assert_eq!(numbers(&queue), [1, 3]);
    assert_eq!(queue.damaged_bytes(), 0);
}

#[test]
fn corruption_loses_at_most_one_segment_and_is_counted() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut appender) = open(folder.path());
    for number in 1..=5 {
        appender.add(&[request(number, 9 << 20)], false).unwrap();
    }
    drop((queue, appender));
    let path = file_path(folder.path(), 2);
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() - 10;
    bytes[middle] ^= 1;
    fs::write(&path, bytes).unwrap();
    fs::write(folder.path().join("position"), "no position").unwrap();
    let (queue, _appender) = open(folder.path());
    assert_eq!(numbers(&queue), [1, 2, 3, 5]);
    assert_eq!(queue.damaged_bytes(), (9 << 20) + HEADER_BYTES as u64);
}

#[test]
fn consumed_segments_are_deleted_and_free_capacity() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut appender) = Queue::open(folder.path(), 40 << 20).unwrap();
    for number in 1..=4 {
        appender.add(&[request(number, 9 << 20)], false).unwrap();
    }
    assert!(matches!(appender.add(&[request(5, 9 << 20)], false), Err(SinkError::Full)));
    let mut reader = queue.reader();
    while let Some(taken) = reader.take().unwrap() {
        queue.done(taken.behind, taken.waiting).unwrap();
    }
    assert_eq!(queue.waiting(), Backlog::default());
    assert!(!file_path(folder.path(), 1).exists());
    appender.add(&[request(5, 9 << 20)], false).unwrap();
    assert_eq!(reader.take().unwrap().unwrap().request.arrived_ms, 5);
}

#[test]
fn deleted_queue_is_recreated() {
    let folder = tempfile::tempdir().unwrap();
    let inside = folder.path().join("queue");
    let (queue, mut appender) = open(&inside);
    appender.add(&[request(1, 10)], false).unwrap();
    fs::remove_dir_all(&inside).unwrap();
    appender.add(&[request(2, 10)], false).unwrap();
    assert_eq!(numbers(&queue), [2]);
    assert!(file_path(&inside, 2).exists());
}

#[tokio::test]
async fn reader_wakes_on_append() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut appender) = open(folder.path());
    let mut reader = queue.reader();
    let waiting = tokio::spawn(async move {
        reader.ready().await;
        reader.take().unwrap().unwrap().request.arrived_ms
    });
    tokio::task::yield_now().await;
    appender.add(&[request(7, 1)], false).unwrap();
    assert_eq!(waiting.await.unwrap(), 7);
}
