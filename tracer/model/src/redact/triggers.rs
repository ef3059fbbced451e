//! Finds the places in a text where a secret may be, so that the rest is not parsed.
//!
//! This is a bit-parallel filter, as in Shift-And (Baeza-Yates and Gonnet, 1992). For each of the first
//! three positions of a trigger, a table maps a byte to the set of triggers that have it there. Only
//! those in all three sets are compared. `aho-corasick` does the same job, but would exceed the limit on
//! the dependencies of `raftlens-graph`.

use std::ops::Range;

/// Substrings of which every secret that is recognised has one, ignoring case.
#[rustfmt::skip]
const TRIGGERS: [&str; 56] = [
    // Syntax.
    "://", "@tcp(", "@unix(", ":thin:", "eyj", "bearer", "basic", "identified",
    // The names of `names.rs`.
    "pass", "pwd", "secret", "token", "key", "auth", "cookie", "credential", "jwt", "sig", "sess",
    "csrf", "code=", "sid=", "ticket=",
    // The programs and options of `commands.rs`.
    "curl", "mysql", "mariadb", "mongo", "login", "sqlcmd", "-cli", "ldap", "-p", "-u", "-a", "-w",
    // The prefixes of `issued.rs`.
    "akia", "asia", "aiza", "ya29.", "ghp_", "gho_", "ghs_", "ghu_", "ghr_", "_pat_", "glpat-", "glsa_",
    "xox", "xapp-", "sk-", "k_live_", "k_test_", "whsec_", "sg.", "npm_", "hvs.",
];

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
            if position >= trigger.len() || trigger[position] == (byte as u8).to_ascii_lowercase() {
                tables[position][byte] |= 1 << index;
            }
            cell += 1;
        }
        index += 1;
    }
    tables
}

/// Returns the first trigger from byte `from` on. One that ends the text is followed by no secret, and
/// may be missed.
pub(super) fn find(text: &str, from: usize) -> Option<Range<usize>> {
    let bytes = text.as_bytes();
    let [first, second, third] = &CANDIDATES;

    for (offset, window) in bytes[from..].windows(3).enumerate() {
        let mut candidates = first[usize::from(window[0])]
            & second[usize::from(window[1])]
            & third[usize::from(window[2])];

        while candidates != 0 {
            let trigger = TRIGGERS[candidates.trailing_zeros() as usize].as_bytes();
            let range = from + offset..from + offset + trigger.len();
            if bytes.get(range.clone()).is_some_and(|found| found.eq_ignore_ascii_case(trigger)) {
                return Some(range);
            }
            candidates &= candidates - 1;
        }
    }
    None
}
