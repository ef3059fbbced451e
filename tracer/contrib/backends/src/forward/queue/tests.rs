//! Tests of ordered, exactly-once reading, including after a kill, a full disk and corruption.

use std::fs::{self, OpenOptions};

use raftlens_net::internal::otlp::Encoding;

use super::*;

fn request(number: u32, bytes: usize) -> Request {
    Request {
        arrived_ms: u64::from(number),
        spans: number,
        encoding: Encoding::Protobuf,
        body: vec![number as u8; bytes].into(),
    }
}

fn open(directory: &Path) -> Arc<Queue> {
    Queue::open(directory, 1 << 30).unwrap()
}

/// The numbers of all queued requests.
fn numbers(queue: &Arc<Queue>) -> Vec<u64> {
    let mut reader = queue.reader();
    std::iter::from_fn(|| reader.next_entry().unwrap())
        .map(|taken| taken.request.arrived_ms)
        .collect()
}

#[test]
fn reopening_replays_only_unconsumed_requests() {
    let directory = tempfile::tempdir().unwrap();
    let queue = open(directory.path());
    queue.append(&[request(1, 10), request(2, 0)], false).unwrap();
    queue.append(&[request(3, 100_000)], true).unwrap();
    let mut reader = queue.reader();
    let first = reader.next_entry().unwrap().unwrap();
    assert_eq!(first.request, request(1, 10));
    queue.commit(first.end, first.size).unwrap();
    assert_eq!(queue.backlog().spans, 5);
    assert!(matches!(Queue::open(directory.path(), 1), Err(OpenError::InUse)));
    drop((queue, reader));
    let queue = open(directory.path());
    assert_eq!(numbers(&queue), [2, 3]);
    assert_eq!(queue.backlog().spans, 5);
    queue.append(&[request(4, 1)], false).unwrap();
    assert_eq!(numbers(&queue), [2, 3, 4]);
}

#[test]
fn recovery_discards_a_truncated_record() {
    let directory = tempfile::tempdir().unwrap();
    let queue = open(directory.path());
    queue.append(&[request(1, 10)], false).unwrap();
    drop(queue);
    let path = file_path(directory.path(), 1);
    let mut half = Vec::new();
    record::write(&request(2, 50), &mut half);
    OpenOptions::new().append(true).open(&path).unwrap().write_all(&half[..40]).unwrap();
    let queue = open(directory.path());
    queue.append(&[request(3, 5)], false).unwrap();
    assert_eq!(numbers(&queue), [1, 3]);
    assert_eq!(queue.damaged_bytes(), 0);
}

#[test]
fn corruption_loses_at_most_one_segment_and_is_counted() {
    let directory = tempfile::tempdir().unwrap();
    let queue = open(directory.path());
    for number in 1..=5 {
        queue.append(&[request(number, 9 << 20)], false).unwrap();
    }
    drop(queue);
    let path = file_path(directory.path(), 2);
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() - 10;
    bytes[middle] ^= 1;
    fs::write(&path, bytes).unwrap();
    fs::write(directory.path().join("position"), "no position").unwrap();
    let queue = open(directory.path());
    assert_eq!(numbers(&queue), [1, 2, 3, 5]);
    assert_eq!(queue.damaged_bytes(), (9 << 20) + HEADER_BYTES as u64);
}

#[test]
fn a_drained_queue_frees_its_disk_space() {
    let directory = tempfile::tempdir().unwrap();
    let queue = open(directory.path());
    let mut reader = queue.reader();
    let mut pass = |number, bytes| {
        queue.append(&[request(number, bytes)], false).unwrap();
        let entry = reader.next_entry().unwrap().unwrap();
        assert_eq!(entry.request.spans, number);
        queue.commit(entry.end, entry.size).unwrap();
    };
    pass(1, 2 << 20);
    assert_eq!((queue.file_bytes(), file_path(directory.path(), 1).exists()), (0, false));
    // A small segment stays until the space is needed.
    pass(2, 100);
    assert_eq!(queue.file_bytes(), 121);
    queue.reclaim().unwrap();
    assert_eq!((queue.file_bytes(), queue.backlog()), (0, Backlog::default()));
    queue.append(&[request(3, 1)], false).unwrap();
    queue.reclaim().unwrap();
    drop((queue, reader));
    assert_eq!(numbers(&open(directory.path())), [3]);
}

#[test]
fn a_corrupt_tail_does_not_occupy_the_queue() {
    let directory = tempfile::tempdir().unwrap();
    open(directory.path()).append(&[request(1, 10)], false).unwrap();
    let path = file_path(directory.path(), 1);
    let mut bytes = fs::read(&path).unwrap();
    bytes[25] ^= 1;
    fs::write(&path, bytes).unwrap();
    let queue = open(directory.path());
    let mut reader = queue.reader();
    assert!(reader.next_entry().unwrap().is_none());
    reader.commit_skipped().unwrap();
    assert_eq!((queue.file_bytes(), queue.damaged_bytes()), (0, 31));
}

#[test]
fn an_unknown_format_is_refused_and_left_alone() {
    let directory = tempfile::tempdir().unwrap();
    open(directory.path()).append(&[request(1, 10)], false).unwrap();
    let format = directory.path().join("format");
    assert_eq!(fs::read_to_string(&format).unwrap(), "1\n");
    fs::write(&format, "2\n").unwrap();
    assert!(matches!(Queue::open(directory.path(), 1), Err(OpenError::Format(it)) if it == "2"));
    fs::remove_file(format).unwrap();
    assert_eq!(numbers(&open(directory.path())), [1]);
}

#[test]
fn deleted_queue_is_recreated() {
    let directory = tempfile::tempdir().unwrap();
    let inside = directory.path().join("queue");
    let queue = open(&inside);
    queue.append(&[request(1, 10)], false).unwrap();
    fs::remove_dir_all(&inside).unwrap();
    queue.append(&[request(2, 10)], false).unwrap();
    assert_eq!(numbers(&queue), [2]);
    assert!(file_path(&inside, 2).exists());
}

#[tokio::test]
async fn reader_wakes_on_append() {
    let directory = tempfile::tempdir().unwrap();
    let queue = open(directory.path());
    let mut reader = queue.reader();
    let waiting = tokio::spawn(async move {
        reader.ready().await;
        reader.next_entry().unwrap().unwrap().request.arrived_ms
    });
    tokio::task::yield_now().await;
    queue.append(&[request(7, 1)], false).unwrap();
    assert_eq!(waiting.await.unwrap(), 7);
}

#[test]
fn files_of_the_user_are_neither_overwritten_nor_deleted() {
    const NOTES: &str = "the orders that were still waiting on that day";

    for (name, is_refused) in [("position", true), ("20260301.queue", true), ("1.queue", false)] {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(name), NOTES).unwrap();

        // The first attempt must not make it look like a queue.
        for _ in 0..2 {
            assert_eq!(Queue::open(directory.path(), 1 << 30).is_err(), is_refused, "{name}");
        }
        assert_eq!(fs::read_to_string(directory.path().join(name)).unwrap(), NOTES);
    }
}
