//! Parses the objects of a long list on idle threads, before their reader comes to them.
//!
//! It is for formats whose items need each other, so that one reader must take them all in their order. Where
//! an object begins is a guess. The reader takes only what was parsed from the very byte at which it stands,
//! so a wrong guess costs time and changes nothing.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Mutex;

use memchr::{memchr, memmem};

use super::json::Cursor;
use crate::format::builder::{Interner, Values};
use crate::format::reader::Piece;
use raftlens_model::threads::{Threads, lock};

/// So many bytes of the input should be in memory at a time, to make starting threads worth it.
pub(crate) const PIECE_BYTES: usize = 2 << 20;
/// A thread takes so many of them at a time.
const SECTION_BYTES: usize = 64 << 10;
/// Objects are known by how they begin, up to their first colon; which is no further than this.
const BEGINNING_BYTES: usize = 64;

/// Parses the object that comes next; none if its reader has to. `K` is what it keeps from one to the next.
pub(crate) type Parse<T, K> = fn(&mut Cursor<'_>, &mut Values<'_>, &mut K) -> Option<T>;

/// Objects, each with the bytes of the input that it stands in.
type Items<T> = VecDeque<(Range<usize>, T)>;

/// Objects that were parsed and not taken yet.
pub(crate) struct Ahead<T> {
    sections: VecDeque<Items<T>>,
    /// Up to which byte of the input they were looked for.
    until: usize,
    /// The texts that earlier sections had.
    interners: Mutex<Vec<Interner>>,
}

impl<T> Default for Ahead<T> {
    fn default() -> Self {
        Ahead { sections: VecDeque::new(), until: 0, interners: Mutex::default() }
    }
}

impl<T: Send + Sync> Ahead<T> {
    /// Parses the objects in `piece`, which begins between two, if threads are idle and that was not done.
    pub(crate) fn parse<K: Default>(
        &mut self,
        piece: Piece<'_>,
        threads: &Threads,
        parse: Parse<T, K>,
    ) {
        let end = piece.before + piece.bytes.len();
        let section_bytes = threads.section_bytes(SECTION_BYTES);
        if end < self.until.max(piece.before) + 2 * section_bytes || !threads.has_idle() {
            return;
        }
        self.until = end;
        let section = |range: &Range<usize>| self.section(piece, range, parse);
        self.sections = threads.map(&sections(piece.bytes, section_bytes), section).into();
    }

    /// The objects that begin in `range`, up to the first that cannot be parsed.
    fn section<K: Default>(
        &self,
        piece: Piece<'_>,
        range: &Range<usize>,
        parse: Parse<T, K>,
    ) -> Items<T> {
        let mut interner = lock(&self.interners).pop().unwrap_or_default();
        let mut values = Values { interner: &mut interner, scratch: &mut Vec::new() };
        let mut cursor = Cursor::new(piece.bytes);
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
                        items.push_back((piece.before + start..piece.before + cursor.at, item));
                    }
                    None => break,
                },
            }
        }
        lock(&self.interners).push(interner);
        items
    }

    /// Takes the object that `cursor` stands at, if it was parsed; so many bytes of the input stand `before`
    /// those of the cursor.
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

/// Sections of `bytes`, each of which begins as the first object does.
fn sections(bytes: &[u8], section_bytes: usize) -> Vec<Range<usize>> {
    let Some(mut start) = memchr(b'{', bytes) else { return Vec::new() };
    let first = &bytes[start..bytes.len().min(start + BEGINNING_BYTES)];
    let Some(colon) = memchr(b':', first) else { return Vec::new() };
    let beginning = memmem::Finder::new(&first[..=colon]);
    let mut sections = Vec::new();
    while start < bytes.len() {
        let least = bytes.len().min(start + section_bytes);
        let end = beginning.find(&bytes[least..]).map_or(bytes.len(), |at| least + at);
        sections.push(start..end);
        start = end;
    }
    sections
}

#[cfg(test)]
// Helpers of tests may fail as tests do.
#[allow(clippy::unwrap_used)]
mod tests {
    use std::num::NonZeroUsize;

    use super::*;

    /// Which objects of a list were found parsed, and how many there are.
    fn found(item: &str, threads: usize) -> (usize, usize) {
        let count = 8 * SECTION_BYTES / item.len();
        let text = vec![item; count].join(",\n");
        let piece = Piece { bytes: text.as_bytes(), before: 7 };
        let threads = Threads::new(NonZeroUsize::new(threads).unwrap());
        let mut ahead = Ahead::default();
        ahead.parse(piece, &threads, |cursor, _, ()| {
            let start = cursor.at;
            cursor.object("", |cursor, _| cursor.skip()).ok().map(|()| start)
        });
        let (mut cursor, mut found) = (Cursor::new(piece.bytes), 0);
        for start in (0..count).map(|at| at * (item.len() + 2)) {
            cursor.at = start;
            if let Some(parsed_at) = ahead.take(&mut cursor, piece.before) {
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
    fn what_only_begins_like_one_is_never_taken() {
        let (parsed, count) = found(r#"{"id":1,"in":[{"id":2},{"id":3},{"id":4},{"id":5}]}"#, 2);
        assert!(0 < parsed && parsed < count, "{parsed} of {count}");
    }
}
