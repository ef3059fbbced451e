//! Parses a value whose meaning depends on the locale: a number with separators, or a numeric date.

use raftlens_formats::internal::format::is_year_ambiguous;

/// The kind of a locale-dependent value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Number,
    Date,
}

/// One of the two readings of a [`Kind`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    /// A decimal point; the day first.
    First,
    /// A decimal comma; the month first.
    Second,
}

impl Kind {
    pub(super) fn describe(self, reading: Reading) -> &'static str {
        match (self, reading) {
            (Kind::Number, Reading::First) => "with a decimal point",
            (Kind::Number, Reading::Second) => "with a decimal comma",
            (Kind::Date, Reading::First) => "with the day first",
            (Kind::Date, Reading::Second) => "with the month first",
        }
    }

    /// Returns an ambiguous value of this kind.
    pub(super) fn example(self) -> &'static str {
        match self {
            Kind::Number => "1.255",
            Kind::Date => "3/12/2026",
        }
    }
}

/// A value with the readings that are valid for it.
pub(super) struct Cell<'a> {
    form: Form<'a>,
    /// By [`Reading`].
    is_valid: [bool; 2],
}

enum Form<'a> {
    /// Digits with separators, and the unit after them: `1.255,5` and ` ms`.
    Number { digits: &'a str, unit: &'a str },
    /// `3/12/2026 14:00`; `rest` begins after the year.
    Date { parts: [u32; 2], year: u32, separator: char, rest: &'a str },
}

/// Thousands separators in any locale: spaces and the Swiss apostrophe.
const GROUP_MARKS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '\u{2019}'];
const UNITS: [&str; 7] = ["", "ns", "us", "\u{b5}s", "\u{3bc}s", "ms", "s"];

impl<'a> Cell<'a> {
    /// Returns `None` for any other value, including plain integers and ISO dates.
    pub(super) fn parse(text: &'a str) -> Option<Cell<'a>> {
        /// Digits of the largest 64-bit integer; longer runs are ids.
        const MAX_DIGITS: usize = 20;
        let digits = text.bytes().take(MAX_DIGITS).take_while(u8::is_ascii_digit).count();
        let next = text[digits..].chars().next().filter(|_| digits > 0)?;
        let may_be_date = digits <= 2 && matches!(next, '/' | '.' | '-');
        let may_be_number = matches!(next, '.' | ',') || GROUP_MARKS.contains(&next);
        let cell = may_be_date.then(|| Cell::date(text, next)).flatten();
        let cell = cell.or_else(|| may_be_number.then(|| Cell::number(text)).flatten());
        cell.filter(|cell| cell.is_valid != [false; 2])
    }

    fn date(text: &'a str, separator: char) -> Option<Cell<'a>> {
        let mut chunks = text.splitn(3, separator);
        let parts: [u32; 2] = [chunks.next()?.parse().ok()?, chunks.next()?.parse().ok()?];
        let last = chunks.next()?;
        let (year, rest) = last.split_at(last.bytes().take_while(u8::is_ascii_digit).count());
        let number: u32 = year.parse().ok()?;
        let year = match year.len() {
            2 if !is_year_ambiguous([parts[0], parts[1], number], separator) => 2000 + number,
            4 => number,
            _ => return None,
        };
        let is_day = |day, month| (1..=31).contains(&day) && (1..=12).contains(&month);
        let is_valid = [is_day(parts[0], parts[1]), is_day(parts[1], parts[0])];
        let form = Form::Date { parts, year, separator, rest };
        rest.contains(':').then_some(Cell { form, is_valid })
    }

    fn number(text: &'a str) -> Option<Cell<'a>> {
        // The usual form needs no search for groups.
        if let Some((whole, fraction)) = text.split_once('.')
            && is_digits(whole)
            && is_digits(fraction)
        {
            let may_be_group = fraction.len() == 3 && whole.len() <= 3 && !whole.starts_with('0');
            return Some(Cell {
                form: Form::Number { digits: text, unit: "" },
                is_valid: [true, may_be_group],
            });
        }
        let digits = text.trim_end_matches(|char: char| !char.is_ascii_digit());
        let unit = Some(&text[digits.len()..]).filter(|unit| UNITS.contains(&unit.trim_start()))?;
        let is_valid = [is_number(digits, '.', ','), is_number(digits, ',', '.')];
        let has_separator = !digits.bytes().all(|byte| byte.is_ascii_digit());
        has_separator.then_some(Cell { form: Form::Number { digits, unit }, is_valid })
    }

    pub(super) fn kind(&self) -> Kind {
        match self.form {
            Form::Number { .. } => Kind::Number,
            Form::Date { .. } => Kind::Date,
        }
    }

    /// Returns whether only one reading is valid.
    pub(super) fn is_evidence(&self) -> bool {
        self.is_valid[0] != self.is_valid[1]
    }

    pub(super) fn required_reading(&self) -> Option<Reading> {
        let reading = if self.is_valid[0] { Reading::First } else { Reading::Second };
        self.is_evidence().then_some(reading)
    }

    /// Returns whether both readings are valid and differ.
    pub(super) fn is_ambiguous(&self) -> bool {
        !self.is_evidence()
            && match self.form {
                Form::Number { digits, .. } => digits.contains(['.', ',']),
                Form::Date { parts, .. } => parts[0] != parts[1],
            }
    }

    /// Returns whether every reader understands it as it is: `17.5`.
    pub(super) fn is_standard(&self) -> bool {
        self.is_valid == [true, false]
            && matches!(self.form, Form::Number { digits, .. } if is_plain(digits))
    }

    /// Returns the usual reading of an ambiguous value in a table with this `separator`, or in JSON,
    /// and whether it is too common to be worth a warning.
    pub(super) fn default_reading(
        &self,
        separator: Option<u8>,
        beside_integers: bool,
    ) -> (Reading, bool) {
        match self.form {
            // Semicolons separate cells where the comma is the decimal mark.
            Form::Number { digits, .. } if digits.contains(',') => match separator {
                Some(b';') => (Reading::Second, false),
                separator => (Reading::First, separator == Some(b',') && beside_integers),
            },
            Form::Number { .. } => (
                Reading::First,
                separator == Some(b',') || separator != Some(b';') && !beside_integers,
            ),
            // No locale writes the month first with dots.
            Form::Date { separator: '.', .. } => (Reading::First, true),
            Form::Date { rest, .. } => {
                let rest = rest.to_ascii_lowercase();
                let is_12_hour =
                    ["am", "pm", "a.m.", "p.m."].iter().any(|half| rest.contains(half));
                (if is_12_hour { Reading::Second } else { Reading::First }, false)
            }
        }
    }

    /// Returns it as `1255.5` or `2026-03-12 14:00`; `None` if it needs no change.
    pub(super) fn standard_form(&self, reading: Reading) -> Option<String> {
        match self.form {
            Form::Number { digits, .. } if reading == Reading::First && is_plain(digits) => None,
            Form::Number { digits, unit } => {
                let decimal_mark = if reading == Reading::First { '.' } else { ',' };
                let kept =
                    digits.chars().filter(|char| char.is_ascii_digit() || *char == decimal_mark);
                let standard = kept.map(|char| if char == ',' { '.' } else { char });
                Some(standard.chain(unit.chars()).collect())
            }
            Form::Date { .. } if !self.is_ambiguous() => None,
            Form::Date { parts: [first, second], year, rest, .. } => {
                let (day, month) =
                    if reading == Reading::First { (first, second) } else { (second, first) };
                Some(format!("{year}-{month:02}-{day:02}{rest}"))
            }
        }
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_plain(digits: &str) -> bool {
    digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// Returns whether `text` is a number with these marks. Groups have three digits; in India all but
/// the last have two.
fn is_number(text: &str, decimal_mark: char, group_mark: char) -> bool {
    let (whole, fraction) = text.split_once(decimal_mark).unwrap_or((text, "0"));
    let mut groups = whole.split(|char| char == group_mark || GROUP_MARKS.contains(&char));
    let first = groups.next().unwrap_or_default();
    let is_grouped = groups.next_back().is_none_or(|last| {
        let is_group = |group: &str| is_digits(group) && matches!(group.len(), 2 | 3);
        first.len() <= 3
            && !first.starts_with('0')
            && last.len() == 3
            && is_digits(last)
            && groups.all(is_group)
    });
    is_digits(fraction) && is_digits(first) && is_grouped
}
