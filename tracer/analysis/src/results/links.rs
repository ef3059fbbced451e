//! The words for the links at fault, which headlines and pictures share.
//!
//! A link has a direction only if its opposite is not at fault too.

use std::collections::BTreeSet;

use super::place::{Place, list_stores};

/// The directed links between stores among some places.
pub struct LinkSet(BTreeSet<(i64, i64)>);

impl LinkSet {
    pub fn new(places: &[Place]) -> LinkSet {
        let ids = places.iter().filter_map(|place| match place.ends() {
            [from, to] => from.store_id().zip(to.store_id()),
            _ => None,
        });
        LinkSet(ids.collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn is_one_way(&self) -> bool {
        self.0.iter().all(|(from, to)| !self.0.contains(&(*to, *from)))
    }

    fn stores(&self) -> BTreeSet<i64> {
        self.0.iter().flat_map(|(from, to)| [*from, *to]).collect()
    }

    /// Returns the senders and the receivers, if every link leads from one group of stores to another.
    fn one_way_sides(&self) -> Option<[Vec<i64>; 2]> {
        let senders = BTreeSet::from_iter(self.0.iter().map(|(from, _)| *from));
        let receivers = BTreeSet::from_iter(self.0.iter().map(|(_, to)| *to));
        (self.is_one_way() && senders.is_disjoint(&receivers))
            .then(|| [senders, receivers].map(Vec::from_iter))
    }

    /// Returns two groups of stores, the smaller first, if every link has one end in each.
    fn sides(&self) -> Option<[Vec<i64>; 2]> {
        let neighbours = |store: i64| {
            let mut others = self.stores();
            others.retain(|it| self.0.contains(&(store, *it)) || self.0.contains(&(*it, store)));
            others
        };

        // The store that lost the most links has lost all of the other side.
        let far = self.stores().into_iter().rev().map(neighbours).max_by_key(BTreeSet::len)?;
        if self.0.iter().any(|(from, to)| far.contains(from) == far.contains(to)) {
            return None;
        }

        let near = Vec::from_iter(self.stores().difference(&far).copied());
        let far = Vec::from_iter(far);
        Some(if near.len() <= far.len() { [near, far] } else { [far, near] })
    }

    /// Describes them, as in `store 1 -> store 2` or `between store 1 and stores 2 and 3`.
    pub fn describe(&self) -> String {
        if let Some([senders, receivers]) = self.one_way_sides() {
            let (from, to) = (list_stores(&senders), list_stores(&receivers));
            return if self.0.len() == 1 {
                format!("{from} -> {to}")
            } else {
                format!("from {from} to {to}")
            };
        }

        match self.sides() {
            Some([near, far]) => {
                format!("between {} and {}", list_stores(&near), list_stores(&far))
            }
            None => format!("among {}", list_stores(&Vec::from_iter(self.stores()))),
        }
    }

    /// Returns the headline of their partition. Of two single stores, the one that `was_cut_off` comes first.
    pub(crate) fn describe_partition(&self, was_cut_off: Option<i64>) -> String {
        if self.one_way_sides().is_some() {
            return format!("one-way network partition {}", self.describe());
        }
        let Some([mut near, mut far]) = self.sides() else {
            return format!("network partition {}", self.describe());
        };

        if near.len() == far.len() && was_cut_off.is_some_and(|store| far.contains(&store)) {
            std::mem::swap(&mut near, &mut far);
        }
        let verb = if near.len() == 1 { "was" } else { "were" };
        format!(
            "network partition: {} {verb} cut off from {}",
            list_stores(&near),
            list_stores(&far)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn places(links: &[(i64, i64)]) -> Vec<Place> {
        links.iter().map(|(from, to)| Place::link(Place::Store(*from), Place::Store(*to))).collect()
    }

    #[test]
    fn links_have_a_direction_only_without_their_opposite() {
        for (links, words) in [
            (&[(3, 1)][..], "store 3 -> store 1"),
            (&[(3, 1), (1, 3)], "between store 1 and store 3"),
            (&[(2, 1), (3, 1)], "from stores 2 and 3 to store 1"),
            (&[(3, 1), (3, 2), (2, 3)], "between store 3 and stores 1 and 2"),
            (&[(1, 2), (2, 3)], "between store 2 and stores 1 and 3"),
            (&[(1, 2), (2, 3), (3, 1)], "among stores 1, 2 and 3"),
        ] {
            assert_eq!(LinkSet::new(&places(links)).describe(), words);
        }
    }
}
