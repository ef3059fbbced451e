//! Every attribute that a stream of spans has, as numbers: what slow requests have in common can be
//! any of them, and a request is remembered by a list of small numbers.
//!
//! A text or a truth value has one id. A number has one for itself and one for its place among the
//! others, so that ranges can be found; so has a text that is a number, since some formats know texts
//! alone. `numbering.rs` gives the ids.

mod numbering;

use super::called_systems::{SystemPart, system_part};
use raftlens_model::ArcStr;

pub(crate) use numbering::AttributeNumbering;

/// Keys whose numbers were so often the duration of their span, in so many parts of ten, tell nothing.
const DURATION_TENTHS: u64 = 5;
/// Bits of a double that a place among others keeps: whole numbers up to 1,024 have their own.
const PLACE_SHIFT: u32 = 43;

/// Of so many numbers, so many parts of ten higher than the one before: a counter.
const COUNTED_MIN: u64 = 20;
const COUNTED_TENTHS: u64 = 8;

/// What a span that failed says of it is kept as this attribute.
pub(crate) const FAILURE: ArcStr = arcstr::literal!("error");

/// No id.
pub(crate) const NONE: u32 = u32::MAX;

/// What an id stands for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum What {
    Text(ArcStr),
    Bool(bool),
    /// A number itself.
    Number(i64),
    /// The place of a number among the others of its key.
    Place(i32),
}

#[derive(Clone, Debug)]
struct Known {
    key: u32,
    what: What,
}

#[derive(Clone, Debug)]
struct KeyOf {
    name: ArcStr,
    values: u32,
    places: u32,
    /// Numbers that were seen, and those that were the duration of their span.
    numbers: u64,
    durations: u64,
    /// The number before this one, and how often one was higher or lower than that.
    last: f64,
    ups: u64,
    downs: u64,
}

/// What an id is to a request as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    None,
    Place,
    OfSystem(SystemPart),
}

/// All attributes that have ids.
#[derive(Debug, Default)]
pub(crate) struct AttributeIds {
    keys: Vec<KeyOf>,
    known: Vec<Known>,
    /// Asked of each attribute of each span, so they stand apart and stay near the processor.
    roles: Vec<Role>,
}

impl AttributeIds {
    /// Gives an attribute the next id.
    fn push(&mut self, key: u32, what: What) -> u32 {
        self.roles.push(match what {
            What::Place(_) => Role::Place,
            _ => system_part(self.key_name(key), &what).map_or(Role::None, Role::OfSystem),
        });
        self.known.push(Known { key, what });
        self.known.len() as u32 - 1
    }

    /// Takes what was numbered since the last time: see [`AttributeNumbering::news`].
    pub(crate) fn learn(&mut self, News(mut news): News) {
        self.keys = news.keys;
        self.known.append(&mut news.known);
        self.roles.append(&mut news.roles);
    }

    /// The key and the place of an id that is one of a number among the others.
    pub(crate) fn place(&self, id: u32) -> Option<(u32, i32)> {
        self.roles.get(id as usize).filter(|it| **it == Role::Place)?;
        match self.get(id)? {
            (key, What::Place(place)) => Some((key, *place)),
            _ => None,
        }
    }

    /// What an id says of the system that was called, if anything.
    pub(super) fn system_part(&self, id: u32) -> Option<SystemPart> {
        match self.roles.get(id as usize)? {
            Role::OfSystem(part) => Some(*part),
            Role::None | Role::Place => None,
        }
    }

    /// The key of an id, as a number, and what it says.
    pub(crate) fn get(&self, id: u32) -> Option<(u32, &What)> {
        self.known.get(id as usize).map(|it| (it.key, &it.what))
    }

    /// The name of a key.
    pub(crate) fn key_name(&self, key: u32) -> &str {
        self.keys.get(key as usize).map_or("", |it| &*it.name)
    }

    /// Whether the numbers of a key only count up, as those of orders do: they stand for the time.
    pub(crate) fn only_counts_up(&self, key: u32) -> bool {
        self.keys.get(key as usize).is_some_and(|it| {
            let all = it.ups + it.downs;
            all >= COUNTED_MIN && it.ups * 10 >= all * COUNTED_TENTHS
        })
    }

    /// Whether the numbers of a key are mostly how long its spans took: no news for who asks why.
    pub(crate) fn is_duration(&self, key: u32) -> bool {
        let of_key = self.keys.get(key as usize);
        of_key.is_some_and(|it| it.durations * 10 > it.numbers * DURATION_TENTHS)
    }
}

/// The ids that were given since some moment, and all keys as they are now.
#[derive(Default)]
pub(crate) struct News(AttributeIds);

impl KeyOf {
    fn new(name: ArcStr) -> Self {
        KeyOf { name, values: 0, places: 0, numbers: 0, durations: 0, last: 0.0, ups: 0, downs: 0 }
    }

    fn compare(&mut self, number: f64) {
        self.ups += u64::from(number > self.last);
        self.downs += u64::from(number < self.last);
        self.last = number;
    }
}

/// A number's place among all others: small steps in their order.
fn place_of(number: f64) -> i32 {
    // Zero has one place.
    let bits = if number == 0.0 { 0 } else { number.to_bits() as i64 };
    let high = (bits >> PLACE_SHIFT) as i32;
    if high < 0 { !(high & (i32::MAX >> 11)) } else { high }
}

/// The least number of a place that is not negative, in words.
pub(crate) fn least_of(place: i32) -> f64 {
    match place {
        0.. => f64::from_bits((place as u64) << PLACE_SHIFT),
        _ => -f64::from_bits(((!place + 1) as u64) << PLACE_SHIFT),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_in_the_order_of_numbers() {
        let numbers =
            [-1e300, -5_000.0, -2.0, -1.0, -0.5, 0.0, 1e-9, 0.5, 1.0, 2.0, 1_023.0, 1_024.0, 9e9];
        for pair in numbers.windows(2) {
            assert!(place_of(pair[0]) < place_of(pair[1]), "{pair:?}");
        }
        for number in 0..1_024 {
            assert_eq!(least_of(place_of(f64::from(number))), f64::from(number));
        }
        for number in [1_025.0, 12_345.0, 1e12] {
            let least = least_of(place_of(number));
            assert!(least <= number && number - least < number / 500.0, "{number}: {least}");
        }
    }
}
