//! Speculatively parses the objects of a long array on idle threads, ahead of the reader.
//!
//! This serves formats whose items depend on each other, so that one reader must consume them in
//! order. Object boundaries are guessed. The reader only uses a result that starts exactly at its
//! current offset, so a wrong guess costs time but does not affect the output.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Mutex;

use memchr::{memchr, memmem};
use raftlens_model::internal::mutex::lock;

use super::chunk::Chunk;
use super::interner::{Interner, Values};
use super::json::Cursor;
use crate::threads::Threads;

/// Chunk size in bytes that makes starting threads worthwhile.
pub(crate) const READ_AHEAD_BYTES: usize = 2 << 20;
/// Bytes per unit of work of a thread.
const SECTION_BYTES: usize = 64 << 10;
/// Objects are recognized by their prefix up to the first colon, which must be within this many
/// bytes.
const PREFIX_BYTES: usize = 64;

/// Parses the next object, or returns `None` to leave it to the reader. `K` is state kept between
/// objects.
pub(crate) type Parse<T, K> = fn(&mut Cursor<'_>, &mut Values<'_>, &mut K) -> Option<T>;

/// Parsed objects, each with its byte range in the input.
type Items<T> = VecDeque<(Range<usize>, T)>;

/// Parsed objects that the reader has not consumed yet.
pub(crate) struct Ahead<T> {
    sections: VecDeque<Items<T>>,
    /// Input offset up to which objects were searched for.
    until: usize,
    /// Interners reused from earlier sections.
    interners: Mutex<Vec<Interner>>,
}

impl<T> Default for Ahead<T> {
    fn default() -> Self {
        Ahead { sections: VecDeque::new(), until: 0, interners: Mutex::default() }
    }
}

impl<T: Send + Sync> Ahead<T> {
    /// Parses the objects in `chunk`, which starts at an object boundary, if threads are idle and
    /// it has not been parsed yet.
    pub(crate) fn parse<K: Default>(
        &mut self,
        chunk: Chunk<'_>,
        threads: &Threads,
        parse: Parse<T, K>,
    ) {
        let end = chunk.before + chunk.bytes.len();
        let section_bytes = threads.section_bytes(SECTION_BYTES);
        if end < self.until.max(chunk.before) + 2 * section_bytes || !threads.has_idle() {
            return;
        }
        self.until = end;
        let section = |range: &Range<usize>| self.section(chunk, range, parse);
        self.sections = threads.map(&sections(chunk.bytes, section_bytes), section).into();
    }

    /// The objects that begin in `range`, up to the first that cannot be parsed.
    fn section<K: Default>(
        &self,
        chunk: Chunk<'_>,
        range: &Range<usize>,
        parse: Parse<T, K>,
    ) -> Items<T> {
        let mut interner = lock(&self.interners).pop().unwrap_or_default();
        let mut values = Values { interner: &mut interner, scratch: &mut Vec::new() };
        let mut cursor = Cursor::new(chunk.bytes);
        cursor.at = range.start;
        let (mut items, mut kept) = (Items::new(), K::default());
        while let Ok(next) = cursor.peek()
            && cursor.at < range.end
        {
            let start = cursor.at;
            match next {
                b',' | b'[' | b']' => cursor.at += 1,
                _ => match parse(&mut cursor, &mut values, &mut kept) {
                    Some(item) => {
                        items.push_back((chunk.before + start..chunk.before + cursor.at, item));
                    }
                    None => break,
                },
            }
        }
        lock(&self.interners).push(interner);
        items
    }

    /// Returns the object at `cursor`, if it was parsed ahead. `before` is the input offset of the
    /// cursor's bytes.
    #[inline]
    pub(crate) fn take(&mut self, cursor: &mut Cursor<'_>, before: usize) -> Option<T> {
        let at = before + cursor.at;
        loop {
            let items = self.sections.front_mut()?;
            match items.front() {
                None => drop(self.sections.pop_front()),
                Some((range, _)) if range.start < at => drop(items.pop_front()),
                Some((range, _)) if range.start > at => return None,
                Some(_) => {
                    let (range, item) = items.pop_front()?;
                    cursor.at += range.len();
                    return Some(item);
                }
            }
        }
    }
}

/// Splits `bytes` into sections that each start with the first object's prefix.
fn sections(bytes: &[u8], section_bytes: usize) -> Vec<Range<usize>> {
    let Some(mut start) = memchr(b'{', bytes) else { return Vec::new() };
    let first = &bytes[start..bytes.len().min(start + PREFIX_BYTES)];
    let Some(colon) = memchr(b':', first) else { return Vec::new() };
    let prefix = memmem::Finder::new(&first[..=colon]);
    let mut sections = Vec::new();
    while start < bytes.len() {
        let least = bytes.len().min(start + section_bytes);
        let end = prefix.find(&bytes[least..]).map_or(bytes.len(), |at| least + at);
        sections.push(start..end);
        start = end;
    }
    sections
}

#[cfg(test)]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use std::num::NonZeroUsize;

    use super::*;

    /// Returns how many objects of an array were parsed ahead, and the total.
    fn found(item: &str, threads: usize) -> (usize, usize) {
        let count = 8 * SECTION_BYTES / item.len();
        let text = vec![item; count].join(",\n");
        let chunk = Chunk { bytes: text.as_bytes(), before: 7 };
        let threads = Threads::new(NonZeroUsize::new(threads).unwrap());
        let mut ahead = Ahead::default();
        ahead.parse(chunk, &threads, |cursor, _, ()| {
            let start = cursor.at;
            cursor.object("", |cursor, _| cursor.skip()).ok().map(|()| start)
        });
        let (mut cursor, mut found) = (Cursor::new(chunk.bytes), 0);
        for start in (0..count).map(|at| at * (item.len() + 2)) {
            cursor.at = start;
            if let Some(parsed_at) = ahead.take(&mut cursor, chunk.before) {
                assert_eq!((parsed_at, cursor.at), (start, start + item.len()));
                found += 1;
            }
        }
        (found, count)
    }

    #[test]
    fn objects_are_found_parsed_if_a_thread_was_idle() {
        let item = r#"{"id":1,"tags":{"a":[2]}}"#;
        let (parsed, count) = found(item, 2);
        assert_eq!((parsed, found(item, 1).0), (count, 0));
    }

    #[test]
    fn false_object_boundaries_are_never_used() {
        let (parsed, count) = found(r#"{"id":1,"in":[{"id":2},{"id":3},{"id":4},{"id":5}]}"#, 2);
        assert!(0 < parsed && parsed < count, "{parsed} of {count}");
    }
}
