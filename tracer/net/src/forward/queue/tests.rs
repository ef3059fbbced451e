//! What is added comes out in order, once, also after a kill, a full disk and damage.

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

fn open(folder: &Path) -> (Arc<Queue>, Adder) {
    Queue::open(folder, 1 << 30).unwrap()
}

/// The numbers of all requests that wait.
fn numbers(queue: &Arc<Queue>) -> Vec<u64> {
    let mut reader = queue.reader();
    std::iter::from_fn(|| reader.take().unwrap()).map(|it| it.request.arrived_ms).collect()
}

#[test]
fn what_is_done_does_not_come_again_and_the_rest_does() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut adder) = open(folder.path());
    adder.add(&[request(1, 10), request(2, 0)], false).unwrap();
    adder.add(&[request(3, 100_000)], true).unwrap();
    let mut reader = queue.reader();
    let first = reader.take().unwrap().unwrap();
    assert_eq!(first.request, request(1, 10));
    queue.done(first.behind, first.waiting).unwrap();
    assert_eq!(queue.waiting().spans, 5);
    assert!(matches!(Queue::open(folder.path(), 1), Err(OpenError::InUse)));
    drop((queue, adder, reader));
    let (queue, mut adder) = open(folder.path());
    assert_eq!(numbers(&queue), [2, 3]);
    assert_eq!(queue.waiting().spans, 5);
    adder.add(&[request(4, 1)], false).unwrap();
    assert_eq!(numbers(&queue), [2, 3, 4]);
}

#[test]
fn a_request_that_was_cut_by_a_kill_is_gone_and_the_next_one_stands_alone() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut adder) = open(folder.path());
    adder.add(&[request(1, 10)], false).unwrap();
    drop((queue, adder));
    let path = file_path(folder.path(), 1);
    let mut half = Vec::new();
    record::write(&request(2, 50), &mut half);
    OpenOptions::new().append(true).open(&path).unwrap().write_all(&half[..40]).unwrap();
    let (queue, mut adder) = open(folder.path());
    adder.add(&[request(3, 5)], false).unwrap();
    assert_eq!(numbers(&queue), [1, 3]);
    assert_eq!(queue.damaged_bytes(), 0);
}

#[test]
fn damage_costs_one_file_at_most_and_is_counted() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut adder) = open(folder.path());
    for number in 1..=5 {
        adder.add(&[request(number, 9 << 20)], false).unwrap();
    }
    drop((queue, adder));
    let path = file_path(folder.path(), 2);
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() - 10;
    bytes[middle] ^= 1;
    fs::write(&path, bytes).unwrap();
    fs::write(folder.path().join("position"), "no position").unwrap();
    let (queue, _adder) = open(folder.path());
    assert_eq!(numbers(&queue), [1, 2, 3, 5]);
    assert_eq!(queue.damaged_bytes(), (9 << 20) + HEAD_BYTES as u64);
}

#[test]
fn files_go_when_all_in_them_is_done_and_room_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut adder) = Queue::open(folder.path(), 40 << 20).unwrap();
    for number in 1..=4 {
        adder.add(&[request(number, 9 << 20)], false).unwrap();
    }
    assert!(matches!(adder.add(&[request(5, 9 << 20)], false), Err(OnwardError::Full)));
    let mut reader = queue.reader();
    while let Some(taken) = reader.take().unwrap() {
        queue.done(taken.behind, taken.waiting).unwrap();
    }
    assert_eq!(queue.waiting(), Waiting::default());
    assert!(!file_path(folder.path(), 1).exists());
    adder.add(&[request(5, 9 << 20)], false).unwrap();
    assert_eq!(reader.take().unwrap().unwrap().request.arrived_ms, 5);
}

#[test]
fn a_queue_that_somebody_removes_begins_anew() {
    let folder = tempfile::tempdir().unwrap();
    let inside = folder.path().join("queue");
    let (queue, mut adder) = open(&inside);
    adder.add(&[request(1, 10)], false).unwrap();
    fs::remove_dir_all(&inside).unwrap();
    adder.add(&[request(2, 10)], false).unwrap();
    assert_eq!(numbers(&queue), [2]);
    assert!(file_path(&inside, 2).exists());
}

#[tokio::test]
async fn a_reader_wakes_when_something_comes() {
    let folder = tempfile::tempdir().unwrap();
    let (queue, mut adder) = open(folder.path());
    let mut reader = queue.reader();
    let waiting = tokio::spawn(async move {
        reader.ready().await;
        reader.take().unwrap().unwrap().request.arrived_ms
    });
    tokio::task::yield_now().await;
    adder.add(&[request(7, 1)], false).unwrap();
    assert_eq!(waiting.await.unwrap(), 7);
}
