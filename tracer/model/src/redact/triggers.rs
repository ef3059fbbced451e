//! Finds the places in a text where a secret may be, so that the rest is not parsed.
//!
//! This is a bit-parallel filter, as in Shift-And (Baeza-Yates and Gonnet, 1992). For each of the first
//! three positions of a trigger, a table maps a byte to the set of triggers that have it there. Only
//! those in all three sets are compared. `aho-corasick` does the same job, but would exceed the limit on
//! the dependencies of `raftlens-graph`.

use std::ops::Range;

/// Substrings of which every secret that is recognized has one, ignoring case. Among the first three
/// bytes, `?` is any.
#[rustfmt::skip]
const TRIGGERS: [&str; 64] = [
    // The escapes of `decoded.rs` that may hide any other trigger.
    "%", "\\",
    // Syntax.
    "://", "@tcp(", "@unix(", ":thin:", "eyj", "bearer", "basic", "identified",
    // The names of `names.rs`.
    "pass", "pwd", "secret", "token", "key", "auth", "cookie", "credential", "jwt", "sig", "sess",
    "csrf", "code=", "sid=", "ticket=",
    // The links of `paths.rs`.
    "reset", "recover", "verif", "confirm", "activat", "invit", "magic", "unsub", "share", "hook",
    // The programs and options of `commands.rs`.
    "curl", "mysql", "mariadb", "mongo", "login", "sqlcmd", "-cli", "ldap", "-p", "-u", "-a", "-w",
    // The prefixes of `issued.rs`.
    "akia", "asia", "aiza", "ya29.", "gh?_", "_pat_", "glpat-", "glsa_", "xox", "xapp-", "sk-",
    "k_live_", "k_test_", "whsec_", "sg.", "npm_", "hvs.",
];

/// The bits of the escapes among the triggers.
const ESCAPES: u64 = 0b11;

/// By position and byte, one bit for each trigger.
static CANDIDATES: [[u64; 256]; 3] = candidates();

const fn candidates() -> [[u64; 256]; 3] {
    let mut tables = [[0; 256]; 3];
    let mut index = 0;
    while index < TRIGGERS.len() {
        let trigger = TRIGGERS[index].as_bytes();
        let mut cell = 0;
        while cell < 3 * 256 {
            let (position, byte) = (cell / 256, cell % 256);
            if position >= trigger.len() || fits(trigger[position], byte as u8) {
                tables[position][byte] |= 1 << index;
            }
            cell += 1;
        }
        index += 1;
    }
    tables
}

const fn fits(expected: u8, byte: u8) -> bool {
    expected == byte.to_ascii_lowercase() || expected == b'?'
}

/// Whether a text has a trigger or an escape.
pub(super) fn may_have_secret(text: &str) -> bool {
    find_among(u64::MAX, text, 0).is_some()
}

/// Returns the first trigger from byte `from` on that is no escape.
pub(super) fn find(text: &str, from: usize) -> Option<Range<usize>> {
    find_among(!ESCAPES, text, from)
}

/// Searches the triggers with these bits. One that ends the text is followed by no secret, and may be missed.
fn find_among(triggers: u64, text: &str, from: usize) -> Option<Range<usize>> {
    let bytes = text.as_bytes();
    let [first, second, third] = &CANDIDATES;

    for (offset, window) in bytes[from..].windows(3).enumerate() {
        let mut candidates = triggers
            & first[usize::from(window[0])]
            & second[usize::from(window[1])]
            & third[usize::from(window[2])];

        while candidates != 0 {
            let trigger = TRIGGERS[candidates.trailing_zeros() as usize].as_bytes();
            let range = from + offset..from + offset + trigger.len();

            // The tables have compared the first three bytes.
            let known = trigger.len().min(3);
            let rest = bytes.get(range.start + known..range.end);
            if rest.is_some_and(|rest| rest.eq_ignore_ascii_case(&trigger[known..])) {
                return Some(range);
            }
            candidates &= candidates - 1;
        }
    }
    None
}
