//! Splits observations by an attribute value or a numeric range.
//!
//! This is the split search of a regression tree (Breiman et al., *Classification and Regression
//! Trees*, 1984): the best split has the largest between-group sum of squares of the scores. The
//! reference group consists of the peers, which have the same key with another value, so that an
//! attribute is not blamed merely for marking an expensive kind of call.

use raftlens_analysis::internal::prepare::lower_bound;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_analysis::{Predicate, Test};

use crate::extract::dataset::Dataset;
use crate::extract::features::{Feature, Features};
use crate::extract::series::Observation;
use crate::keys;

/// Most splits that are proposed for one group of observations.
const SPLITS_MAX: usize = 3;
/// Most equivalent conditions that are listed with a split.
const ALSO_MAX: usize = 8;

/// The comparison that is applied to a feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    Equals,
    AtLeast,
    Below,
}

/// A condition on the features of an observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Condition {
    relation: Relation,
    feature: u32,
    /// Whether the reference group is restricted to observations that have the key.
    has_peers: bool,
}

/// A proposed split, and the conditions that select the same observations.
#[derive(Clone, Debug)]
pub(crate) struct Split {
    pub(crate) condition: Condition,
    pub(crate) also: Vec<Condition>,
}

/// The count, total weight and weighted score of a group of observations.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    count: usize,
    weight: f64,
    score: f64,
}

impl Sums {
    fn new(observation: &Observation) -> Sums {
        Sums { count: 1, weight: observation.weight, score: observation.weight * observation.score }
    }

    fn add(&mut self, other: Sums) {
        self.count += other.count;
        self.weight += other.weight;
        self.score += other.score;
    }

    fn without(self, part: Sums) -> Sums {
        let (weight, score) = (self.weight - part.weight, self.score - part.score);
        Sums { count: self.count - part.count, weight, score }
    }
}

/// The sums of each feature and of each key.
struct Tally {
    features: Vec<Sums>,
    keys: Vec<Sums>,
}

impl Tally {
    fn add(&mut self, all: &[Feature], scope: &[u32], sums: Sums) {
        let mut previous = None;
        for index in scope {
            self.features[*index as usize].add(sums);
            let key = all[*index as usize].key;
            if previous.replace(key) != Some(key) {
                self.keys[key as usize].add(sums);
            }
        }
    }
}

/// Searches and evaluates attribute conditions.
#[derive(Clone, Copy)]
pub(crate) struct Splitter<'a> {
    pub(crate) data: &'a Dataset,
    pub(crate) features: &'a Features,
}

impl Splitter<'_> {
    /// Returns the best splits whose mean scores differ by at least `least_difference`, and the
    /// number of splits that were considered.
    pub(crate) fn best_splits(
        &self,
        observations: &[Observation],
        least_difference: f64,
    ) -> (Vec<Split>, usize) {
        let all = &self.features.all;
        let (total, tally) = self.tally(observations);
        let (mut scored, mut considered) = (Vec::new(), 0);
        let mut consider = |feature: u32, relation: Relation, target: Sums| {
            let peers = tally.keys[all[feature as usize].key as usize].without(target);
            let has_peers = peers.count >= TUNING.min_requests;
            let reference = if has_peers { peers } else { total.without(target) };
            if target.count.min(reference.count) < TUNING.min_requests {
                return;
            }

            considered += 1;
            let difference = target.score / target.weight - reference.score / reference.weight;
            if difference >= least_difference {
                let weight = 1.0 / (1.0 / target.weight + 1.0 / reference.weight);
                let condition = Condition { relation, feature, has_peers };
                scored.push((weight * difference * difference, target, condition));
            }
        };

        let mut buckets: Vec<u32> = Vec::new();
        for (index, sums) in (0..).zip(&tally.features).filter(|(_, sums)| sums.count > 0) {
            match all[index as usize].bucket {
                Some(_) => buckets.push(index),
                None => consider(index, Relation::Equals, *sums),
            }
        }

        buckets.reverse();
        for buckets in buckets.chunk_by(|a, b| all[*a as usize].key == all[*b as usize].key) {
            let of_key = tally.keys[all[buckets[0] as usize].key as usize];
            let mut below = Sums::default();
            for pair in buckets.windows(2) {
                below.add(tally.features[pair[0] as usize]);
                consider(pair[1], Relation::AtLeast, of_key.without(below));
                consider(pair[1], Relation::Below, below);
            }
        }
        (self.distinct(scored), considered)
    }

    fn tally(&self, observations: &[Observation]) -> (Sums, Tally) {
        let Features { all, key_count, .. } = self.features;
        let mut tally = Tally {
            features: vec![Sums::default(); all.len()],
            keys: vec![Sums::default(); *key_count],
        };

        let (mut total, mut scope) = (Sums::default(), Vec::new());
        for observation in observations {
            self.features.call_features(self.data, (observation.row, observation.call), &mut scope);
            tally.add(all, &scope, Sums::new(observation));
            total.add(Sums::new(observation));
        }
        (total, tally)
    }

    /// Returns the best splits of different keys, each under its most telling condition.
    fn distinct(&self, mut scored: Vec<(f64, Sums, Condition)>) -> Vec<Split> {
        let mut splits = Vec::new();
        while splits.len() < SPLITS_MAX
            && let Some((_, best, _)) = scored.iter().max_by(|a, b| a.0.total_cmp(&b.0)).copied()
        {
            // Equal sums of real numbers mean equal groups.
            let is_same = |sums: &Sums| {
                sums.count == best.count
                    && (sums.score - best.score).abs() <= best.score.abs() * 1e-9
            };
            let mut same: Vec<Condition> =
                scored.extract_if(.., |entry| is_same(&entry.1)).map(|entry| entry.2).collect();
            same.sort_by_cached_key(|condition| self.preference(*condition));
            let mut keys: Vec<u32> = Vec::new();
            same.retain(|condition| {
                let key = self.key_of(*condition) / 2;
                let is_first = !keys.contains(&key) && keys.len() <= ALSO_MAX;
                keys.extend(is_first.then_some(key));
                is_first
            });
            scored.retain(|entry| !keys.contains(&(self.key_of(entry.2) / 2)));
            let Some((condition, also)) = same.split_first() else { break };
            splits.push(Split { condition: *condition, also: also.to_vec() });
        }
        splits
    }

    fn key_of(&self, condition: Condition) -> u32 {
        self.features.all[condition.feature as usize].key
    }

    /// Orders equivalent conditions: a deployed version, the application's own attributes, an
    /// instance, and then the shortest.
    fn preference(&self, condition: Condition) -> impl Ord + use<> {
        let predicate = self.predicate(condition);
        let (key, text) = (&predicate.key, predicate.to_string());
        let class =
            (!keys::is_service_version(key), keys::describes_call(key), !keys::is_instance(key));
        (class, condition.relation, text.len(), text)
    }

    /// Returns whether an observation is in the target group, or `None` if it is in neither group.
    pub(crate) fn test(
        &self,
        condition: Condition,
        (row, call): (u32, u32),
        scope: &mut Vec<u32>,
    ) -> Option<bool> {
        self.features.call_features(self.data, (row, call), scope);
        let all = &self.features.all;
        let wanted = &all[condition.feature as usize];
        let first = scope.partition_point(|index| all[*index as usize].key < wanted.key);
        let mut values = scope[first..]
            .iter()
            .take_while(|index| all[**index as usize].key == wanted.key)
            .peekable();
        if values.peek().is_none() {
            return (!condition.has_peers).then_some(false);
        }
        Some(values.any(|index| match condition.relation {
            Relation::Equals => *index == condition.feature,
            Relation::AtLeast => all[*index as usize].bucket >= wanted.bucket,
            Relation::Below => all[*index as usize].bucket < wanted.bucket,
        }))
    }

    /// Divides observations into the target and the reference group.
    pub(crate) fn partition(
        &self,
        condition: Condition,
        all: &[Observation],
    ) -> [Vec<Observation>; 2] {
        let (mut groups, mut scratch) = ([Vec::new(), Vec::new()], Vec::new());
        for observation in all {
            let side = self.test(condition, (observation.row, observation.call), &mut scratch);
            side.into_iter()
                .for_each(|is_target| groups[usize::from(!is_target)].push(*observation));
        }
        groups
    }

    /// Returns the public form of a condition.
    pub(crate) fn predicate(&self, condition: Condition) -> Predicate {
        let attributes = &self.data.attributes;
        let feature = &self.features.all[condition.feature as usize];
        let bound = lower_bound(feature.bucket.unwrap_or(0));
        let test = match condition.relation {
            Relation::Equals => Test::Equals(attributes.text(feature.id)),
            Relation::AtLeast => Test::AtLeast(bound),
            Relation::Below => Test::Below(bound),
        };
        Predicate::new(attributes.key_name(feature.key / 2), test)
    }
}
