//! Replays the seeds of a fuzz target and seeded mutations of them, without coverage guidance.
#![allow(clippy::print_stderr, reason = "a failing test prints its input")]

use std::fs;
use std::path::Path;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// The seeds of target `name`, in the order of their names.
fn seeds(name: &str) -> Vec<Vec<u8>> {
    let dir = Path::new("../../tests/fuzz/seeds").join(name);
    let mut paths: Vec<_> = fs::read_dir(dir).unwrap().map(|item| item.unwrap().path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    paths.iter().map(|path| fs::read(path).unwrap()).collect()
}

/// Prints the input if the reader panics.
struct PrintOnPanic<'a>(&'a [u8]);

impl Drop for PrintOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("this is not survived: {:.4000}", String::from_utf8_lossy(self.0));
        }
    }
}

/// Applies one mutation, which may insert one of `pieces`.
fn mutate(random: &mut SmallRng, bytes: &mut Vec<u8>, (seeds, pieces): (&[Vec<u8>], &[&str])) {
    let start = random.random_range(0..=bytes.len());
    let slice = start..random.random_range(start..=bytes.len());
    match random.random_range(0..7) {
        0 => bytes.truncate(start),
        1 => drop(bytes.drain(slice)),
        2 => {
            let copy = bytes[slice].to_vec();
            bytes.splice(start..start, copy);
        }
        3 => {
            let other = &seeds[random.random_range(0..seeds.len())];
            let from = random.random_range(0..=other.len());
            let to = random.random_range(from..=other.len());
            bytes.splice(slice, other[from..to].iter().copied());
        }
        4 => {
            if let Some(byte) = bytes.get_mut(start) {
                *byte ^= 1 << random.random_range(0..8);
            }
        }
        times => {
            let piece = pieces[random.random_range(0..pieces.len())];
            let max = if times == 5 { 2 } else { 700 };
            bytes.splice(start..start, piece.repeat(random.random_range(1..max)).into_bytes());
        }
    }
}

/// Replaces one word with another from the same input, so that it usually still parses.
fn replace_word(random: &mut SmallRng, bytes: &mut Vec<u8>) {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let word = |random: &mut SmallRng| {
        let start = random.random_range(0..=bytes.len());
        let before = bytes[..start].iter().rev().take_while(|byte| is_word(byte)).count();
        let after = bytes[start..].iter().take_while(|byte| is_word(byte)).count();
        start - before..start + after
    };
    let (from, to) = (word(random), word(random));
    let copy = bytes[from].to_vec();
    bytes.splice(to, copy);
}

/// Gives `read` the seeds of target `name`, then `rounds` mutations of them.
pub(crate) fn replay(name: &str, pieces: &[&str], rounds: usize, mut read: impl FnMut(&[u8])) {
    let seeds = seeds(name);
    let mut random = SmallRng::seed_from_u64(6);
    for round in 0..rounds + seeds.len() {
        let mut bytes = seeds[round % seeds.len()].clone();
        if round >= seeds.len() {
            let times = random.random_range(1..5);
            for _ in 0..times {
                match round % 2 {
                    0 => replace_word(&mut random, &mut bytes),
                    _ => mutate(&mut random, &mut bytes, (&seeds, pieces)),
                }
            }
        }
        let _culprit = PrintOnPanic(&bytes);
        read(&bytes);
    }
}

/// Tokens of DOT that the mutator inserts.
#[allow(dead_code, reason = "the target of Rust source has its own")]
pub(crate) const DOT_TOKENS: [&str; 28] = [
    "{",
    "}",
    "[",
    "]",
    "->",
    "--",
    "\"",
    "<",
    ">",
    "|",
    ";",
    ",",
    ":",
    "=",
    "\\",
    "\\\n",
    "\n",
    "#",
    "subgraph cluster_x {",
    "strict ",
    "node [shape=record label=\"",
    "#define a ",
    "#if 1\n",
    "#endif\n",
    "label=<<table><tr><td port='p'>",
    "rank=same ",
    "/*",
    "读",
];
