//! Span kinds: the static callsite metadata of the direct API.

use std::sync::atomic::{AtomicU32, Ordering};

use crate::recorder::callsites::{self, UNKNOWN};

/// The name and field names of a span in the direct API. Created by [`kind!`](crate::kind).
#[derive(Debug)]
pub struct Kind {
    /// The name of its spans.
    pub name: &'static str,
    pub(super) fields: &'static [&'static str],
    pub(super) target: &'static str,
    pub(super) file: &'static str,
    pub(super) line: u32,
    number: AtomicU32,
}

impl Kind {
    /// The constructor behind [`kind!`](crate::kind).
    pub const fn new(
        name: &'static str,
        fields: &'static [&'static str],
        target: &'static str,
        file: &'static str,
        line: u32,
    ) -> Self {
        Kind { name, fields, target, file, line, number: AtomicU32::new(UNKNOWN) }
    }

    /// Returns the span name.
    pub fn name(&self) -> &'static str {
        self.name
    }

    pub(super) fn number(&self) -> u32 {
        self.number.load(Ordering::Acquire)
    }

    /// Returns the callsite number, registering the kind on first use.
    #[inline(always)]
    pub(super) fn callsite(&'static self) -> u32 {
        match self.number() {
            UNKNOWN => self.register(),
            number => number,
        }
    }

    #[cold]
    fn register(&'static self) -> u32 {
        let number = callsites::register(self);
        self.number.store(number, Ordering::Release);
        number
    }
}

/// Declares a span kind for the direct API: its name, followed by its field names.
///
/// ```
/// use raftlens_record::kind;
///
/// static READ: raftlens_record::recorder::Kind = kind!("kv.read", "key", "region");
/// assert_eq!(READ.name(), "kv.read");
/// ```
#[macro_export]
macro_rules! kind {
    ($name:literal $(, $field:literal)* $(,)?) => {
        $crate::recorder::Kind::new($name, &[$($field),*], module_path!(), file!(), line!())
    };
}
