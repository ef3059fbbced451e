//! Groups messages by template, and counts each template over time, in bounded memory.
//!
//! This is Drain (He et al., ICWS 2017). Words that are obviously variable are masked. A message then
//! joins a template of the same length, first word and last word if most other words agree as well.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;

use crate::readers::messages::schema::EventKind;
use crate::readers::records::details::ERROR_LEVEL;
use crate::readers::records::node::EventRecord;

/// Maximum number of templates per source. Further ones count as [`OTHERS`].
const TEMPLATES_MAX: usize = 200;
const OTHERS: &str = "(other messages)";
/// Maximum number of masked messages whose template is remembered.
const KNOWN_MAX: usize = 10_000;
/// The words that are kept of the start and of the end of a message. An error in Go ends with its root cause.
const HEAD_WORDS: usize = 10;
const TAIL_WORDS: usize = 6;
/// A shorter message has no name in it, so each of its words matters.
const MERGED_WORDS_MIN: usize = 8;
/// The percentage of words that agree within a template. Drain's 40% would merge different errors.
const SIMILAR_PERCENT: usize = 70;
/// Maximum number of intervals per template. Each is one second long, until there are more.
const INTERVALS_MAX: usize = 512;
const SECOND_NS: u64 = 1_000_000_000;
const MASK: &str = "<*>";

/// One line of level warning or higher.
#[derive(Clone, Copy)]
pub(super) struct Warning<'a> {
    pub(super) message: &'a str,
    /// Its field `error`; empty if it has none.
    pub(super) error: &'a str,
    pub(super) is_error: bool,
    /// Its 1-based number.
    pub(super) line: u64,
    /// Its time in nanoseconds since the Unix epoch; 0 if it has none.
    pub(super) at_ns: u64,
}

/// The lines of one template in one interval.
#[derive(Clone, Copy)]
struct Lines {
    first_ns: u64,
    last_ns: u64,
    first_line: u64,
    count: u64,
}

#[derive(Default)]
struct ScanTemplate {
    words: Vec<String>,
    is_error: bool,
    /// By the number of the interval since the Unix epoch.
    intervals: BTreeMap<u64, Lines>,
    /// The binary logarithm of an interval's length in seconds.
    doublings: u32,
}

/// The templates of one source.
#[derive(Default)]
pub(super) struct Templates {
    all: Vec<ScanTemplate>,
    /// The index of the template of each masked message.
    known: HashMap<String, usize, RandomState>,
    /// The time of the last warning that had one, in nanoseconds since the Unix epoch.
    last_ns: u64,
}

impl Templates {
    pub(super) fn add(&mut self, warning: Warning<'_>) {
        if warning.at_ns > 0 {
            self.last_ns = warning.at_ns;
        }
        let (first_ns, last_ns) = (self.last_ns, self.last_ns);

        let index = self.index_of(masked(warning));
        let template = &mut self.all[index];
        template.is_error |= warning.is_error;
        template.add(Lines { first_ns, last_ns, first_line: warning.line, count: 1 });
    }

    /// Returns whether any warning has a date.
    pub(super) fn is_dated(&self) -> bool {
        self.last_ns > 0
    }

    /// Returns one event for each template and interval.
    pub(super) fn into_events(self) -> impl Iterator<Item = EventRecord> {
        self.all.into_iter().flat_map(|template| {
            let (text, tag) = (template.words.join(" "), template.is_error.then_some(ERROR_LEVEL));
            template.intervals.into_values().map(move |lines| EventRecord {
                count: lines.count,
                message: Some(text.clone()),
                tag,
                ..EventRecord::new(
                    EventKind::WARNING,
                    (lines.first_ns, lines.last_ns),
                    lines.first_line,
                )
            })
        })
    }

    /// Returns the template of a masked message, which it widens or creates.
    fn index_of(&mut self, message: String) -> usize {
        if let Some(index) = self.known.get(&message) {
            return *index;
        }

        let words: Vec<&str> = message.split(' ').collect();
        let index = match self.all.iter().position(|template| template.is_similar(&words)) {
            Some(index) => index,
            None if self.all.len() >= TEMPLATES_MAX && message != OTHERS => {
                return self.index_of(OTHERS.to_owned());
            }
            None => {
                let words = words.iter().map(|word| (*word).to_owned()).collect();
                self.all.push(ScanTemplate { words, ..ScanTemplate::default() });
                self.all.len() - 1
            }
        };
        for (own, _) in
            self.all[index].words.iter_mut().zip(words).filter(|(own, word)| own != word)
        {
            MASK.clone_into(own);
        }

        if self.known.len() < KNOWN_MAX || message == OTHERS {
            self.known.insert(message, index);
        }
        index
    }
}

impl ScanTemplate {
    fn is_similar(&self, words: &[&str]) -> bool {
        let has_same_ends = self.words.len() == words.len()
            && self.words.first().map(String::as_str) == words.first().copied()
            && self.words.last().map(String::as_str) == words.last().copied();
        if !has_same_ends {
            return false;
        }

        let equal = self.words.iter().zip(words).filter(|(own, word)| own == *word).count();
        equal == words.len()
            || words.len() >= MERGED_WORDS_MIN && equal * 100 >= words.len() * SIMILAR_PERCENT
    }

    fn add(&mut self, lines: Lines) {
        self.insert(lines);
        while self.intervals.len() > INTERVALS_MAX {
            self.doublings += 1;
            for lines in std::mem::take(&mut self.intervals).into_values() {
                self.insert(lines);
            }
        }
    }

    fn insert(&mut self, new: Lines) {
        let merge = |old: &mut Lines| {
            old.first_ns = old.first_ns.min(new.first_ns);
            old.last_ns = old.last_ns.max(new.last_ns);
            old.first_line = old.first_line.min(new.first_line);
            old.count += new.count;
        };
        let interval = (new.first_ns / SECOND_NS) >> self.doublings;
        self.intervals.entry(interval).and_modify(merge).or_insert(new);
    }
}

/// Returns the start and the end of a message and its error, with the variable words masked.
fn masked(Warning { message, error, .. }: Warning<'_>) -> String {
    let separator = (!error.is_empty()).then_some(":");
    let mut all = message.split_whitespace().chain(separator).chain(error.split_whitespace());

    let mut words: Vec<&str> = all.by_ref().take(HEAD_WORDS).map(mask).collect();
    let mut tail: Vec<&str> = all.by_ref().rev().take(TAIL_WORDS).map(mask).collect();
    words.extend(all.next().map(|_| "..."));
    tail.reverse();
    words.append(&mut tail);
    words.dedup();

    match words.join(" ").replace(" : ", ": ").trim_end_matches(':') {
        "" => OTHERS.to_owned(),
        text => text.to_owned(),
    }
}

/// Masks a word with a digit, a path, and what is too long for a word.
fn mask(word: &str) -> &str {
    const WORD_BYTES_MAX: usize = 60;

    let is_path = word.contains('/') && word.len() > "i/o".len();
    if is_path || word.len() > WORD_BYTES_MAX || word.bytes().any(|byte| byte.is_ascii_digit()) {
        return host_of(word).unwrap_or(MASK);
    }
    word
}

/// Returns the host of a URL. It names the peer at fault, and a cluster has few.
fn host_of(word: &str) -> Option<&str> {
    let authority = word.split_once("://")?.1.split(['/', '?']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    Some(host).filter(|host| {
        !host.is_empty()
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'))
    })
}
