//! Reduces the cardinality of operation names by replacing ids: `GET /product/8123` and
//! `GET /product/77` become `GET /product/*`.
//!
//! An id is a number in a path, a number of at least four digits elsewhere, a hexadecimal number, a
//! UUID, a long alphanumeric string, or a redacted token.
//! Only ids that vary are replaced: in `GET /3/movie/550` and
//! `GET /3/movie/551` the `3` stays. Names without ids are never merged.

use std::collections::HashSet;
use std::hash::BuildHasher as _;
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::ArcStr;

/// The placeholder for an id.
pub(crate) const ID: &str = "*";
/// The start of a redacted token. Its fingerprint follows.
pub(crate) const REDACTED_TOKEN: &str = "REDACTED-";
/// Maximum number of distinct names counted per operation.
pub const NAMES_MAX: usize = 10_000;
/// Names longer than this many bytes are not searched for ids.
pub(crate) const MAX_LENGTH: usize = 1_000;

/// An operation whose span names differ only in ids.
#[derive(Clone, Debug)]
pub struct OperationName {
    first: ArcStr,
    shown: ArcStr,
    /// For each id in the name, whether it varies.
    differs: Vec<bool>,
    /// Hashes of the distinct names; empty while there is only one.
    seen: HashSet<u64, RandomState>,
    hasher: RandomState,
}

impl OperationName {
    /// Creates an operation from its first name.
    pub fn new(name: ArcStr) -> Self {
        OperationName {
            shown: name.clone(),
            first: name,
            differs: Vec::new(),
            seen: HashSet::default(),
            hasher: RandomState::default(),
        }
    }

    /// Adds a name of the same [`shape`]. Returns whether the display name changed.
    pub fn add(&mut self, name: &str) -> bool {
        if *self.first == *name {
            return false;
        }
        if self.seen.is_empty() {
            self.seen.insert(self.hasher.hash_one(&*self.first));
        }
        if self.seen.len() < NAMES_MAX {
            self.seen.insert(self.hasher.hash_one(name));
        }
        let (own, others) = (ids(&self.first), ids(name));
        self.differs.resize(own.len(), false);
        let mut is_new = false;
        for ((own, other), differs) in own.iter().zip(&others).zip(&mut self.differs) {
            if !*differs && self.first.get(own.clone()) != name.get(other.clone()) {
                (*differs, is_new) = (true, true);
            }
        }
        if is_new {
            let differing = own.into_iter().zip(&self.differs).filter(|(_, differs)| **differs);
            self.shown = replaced(&self.first, differing.map(|(id, _)| id)).into();
        }
        is_new
    }

    /// Returns the display name.
    pub fn as_str(&self) -> &ArcStr {
        &self.shown
    }

    /// Returns the number of distinct names, up to [`NAMES_MAX`].
    pub fn names(&self) -> usize {
        self.seen.len().max(1)
    }
}

/// Returns the grouping key of a name: the name with every id replaced, or `None` if it has no id.
pub fn shape(name: &str) -> Option<String> {
    let ids = ids(name);
    (!ids.is_empty()).then(|| replaced(name, ids.into_iter()))
}

/// Whether `name` matches the pattern `shown`, as returned by [`OperationName::as_str`].
pub fn is_name_of(shown: &str, name: &str) -> bool {
    if shown == name {
        return true;
    }
    let mut pieces = shown.split(ID);
    let Some(mut rest) = pieces.next().and_then(|first| name.strip_prefix(first)) else {
        return false;
    };
    let pieces: Vec<&str> = pieces.collect();
    let Some((last, middle)) = pieces.split_last() else { return false };
    for piece in middle {
        let Some(at) = rest.find(piece) else { return false };
        rest = &rest[at + piece.len()..];
    }
    rest.ends_with(last) && shape(name).is_some()
}

fn replaced(name: &str, ids: impl Iterator<Item = Range<usize>>) -> String {
    let mut text = String::with_capacity(name.len());
    let mut done = 0;
    for id in ids {
        text.push_str(name.get(done..id.start).unwrap_or_default());
        text.push_str(ID);
        done = id.end;
    }
    text.push_str(name.get(done..).unwrap_or_default());
    text
}

/// Returns the byte ranges of the ids in a name.
fn ids(name: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    // Every other id has a digit, and most names have none.
    let may_have_id =
        name.bytes().any(|byte| byte.is_ascii_digit()) || name.contains(REDACTED_TOKEN);
    if name.len() > MAX_LENGTH || !may_have_id {
        return found;
    }
    let is_part = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let bytes = name.as_bytes();
    let mut start = 0;
    while start < bytes.len() {
        let length = bytes[start..].iter().take_while(|byte| is_part(**byte)).count();
        if length == 0 {
            start += 1;
            continue;
        }
        let word = &bytes[start..start + length];
        let in_path =
            start.checked_sub(1).is_some_and(|at| matches!(bytes[at], b'/' | b'=' | b'#'));
        if let Some(id) = id_range(word, in_path) {
            found.push(start + id.start..start + id.end);
        }
        start += length;
    }
    found
}

/// The part of a word that is an id.
fn id_range(word: &[u8], in_path: bool) -> Option<Range<usize>> {
    if word.starts_with(REDACTED_TOKEN.as_bytes()) {
        return Some(0..word.len());
    }

    let digits = word.iter().filter(|byte| byte.is_ascii_digit()).count();
    let characters = word.iter().filter(|byte| byte.is_ascii_alphabetic()).count();
    if digits == 0 {
        return None;
    }
    let is_hex = word.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-');
    let is_whole = match characters {
        0 => in_path || digits >= 4,
        _ => {
            is_hex && word.len() >= 8 || word.len() >= 16 && digits >= 4 && !is_compound_word(word)
        }
    };
    if is_whole {
        return Some(0..word.len());
    }
    // `order-12345` is `order-*`.
    let tail = word.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let start = word.len() - tail;
    (tail >= 4).then_some(start..word.len())
}

/// Whether an identifier is composed of words, like `volta_sgemm_128x64_relu_nn_v1`.
fn is_compound_word(word: &[u8]) -> bool {
    let parts = word.split(|byte| matches!(byte, b'_' | b'-'));
    let is_word = |part: &&[u8]| part.len() >= 3 && part.iter().all(u8::is_ascii_lowercase);
    parts.filter(is_word).count() >= 2
}

/// Whether a name has one of some lower-case words, in any of the usual cases of identifiers.
pub fn has_word(name: &str, wanted: &[&str]) -> bool {
    words(name).any(|word| wanted.iter().any(|known| word.eq_ignore_ascii_case(known.as_bytes())))
}

/// Iterates over the words of a name, in any of the usual cases of identifiers.
pub(crate) fn words(name: &str) -> impl Iterator<Item = &[u8]> {
    let continues = |last: &u8, next: &u8| {
        last.is_ascii_alphabetic() && next.is_ascii_lowercase()
            || last.is_ascii_uppercase() && next.is_ascii_uppercase()
    };
    let is_separator = |part: &[u8]| part[0].is_ascii() && !part[0].is_ascii_alphabetic();
    name.as_bytes().chunk_by(continues).filter(move |part| !is_separator(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged_name(names: &[&str]) -> String {
        let mut operation = OperationName::new(names[0].into());
        for name in names {
            assert_eq!(shape(name), shape(names[0]), "{name}");
            operation.add(name);
        }
        for name in names {
            assert!(is_name_of(operation.as_str(), name), "{} {name}", operation.as_str());
        }
        operation.as_str().to_string()
    }

    #[test]
    fn compound_words_are_not_ids() {
        for name in ["volta_sgemm_128x64_relu_nn_v1", "ampere_fp16_s16816gemm_relu_f2f_stages_32x5"]
        {
            assert_eq!(shape(name), None, "{name}");
        }
        assert_eq!(shape("job-7f3k9x2m4q8w1z5t").as_deref(), Some("*"));
    }

    #[test]
    fn names_that_differ_in_ids_are_merged() {
        let table: [(&[&str], &str); 8] = [
            (&["GET /product/8123", "GET /product/7"], "GET /product/*"),
            (&["GET /product/8123"], "GET /product/8123"),
            (&["GET /3/movie/550", "GET /3/movie/551"], "GET /3/movie/*"),
            (&["GET /u/1/cart/9/x", "GET /u/2/cart/8/x"], "GET /u/*/cart/*/x"),
            (&["order-12345", "order-99999"], "order-*"),
            (
                &[
                    "job 0c9f2d1e-11ab-4c1d-9a52-4af0b7d2a001",
                    "job 1c9f2d1e-11ab-4c1d-9a52-4af0b7d2a0ff",
                ],
                "job *",
            ),
            (&["GET /b/5f3a99cd01", "GET /b/aa3a99cd01"], "GET /b/*"),
            (&["GET /a?id=1&page=2", "GET /a?id=1&page=3"], "GET /a?id=1&page=*"),
        ];
        for (names, shown) in table {
            assert_eq!(merged_name(names), shown);
        }
    }

    #[test]
    fn names_without_ids_are_not_merged() {
        for name in
            ["GET /v1/users", "step 2", "utf8", "HTTP 500", "sha256", "Peer::inspect", "", "s3 put"]
        {
            assert_eq!(shape(name), None, "{name}");
        }
        assert!(!is_name_of("GET /product/*", "GET /cart/8"));
        assert!(!is_name_of("GET /product/*", "GET /product/list"));
        assert!(!is_name_of("GET /cart", "GET /cart/8"));
    }

    #[test]
    fn names_are_counted() {
        let mut operation = OperationName::new("GET /a/1".into());
        assert_eq!(operation.names(), 1);
        (1..=20).for_each(|id| {
            operation.add(&format!("GET /a/{id}"));
        });
        assert_eq!(operation.names(), 20);
    }

    #[test]
    fn arbitrary_text_does_not_panic() {
        for name in ["/é/1/ü", "\u{202e}/12", "/1", "1/", "///", "-", "/-1", "名/5/前"] {
            let mut operation = OperationName::new(name.into());
            operation.add("/2");
            let _ = is_name_of(name, "x");
            assert!(shape(name).is_none_or(|pattern| pattern.contains(ID)), "{name}");
        }
    }
}
