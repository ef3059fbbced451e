//! Each term has at most one leader.
//!
//! Source: the Raft paper, figure 3, Election Safety. A node that loses its vote in a crash can
//! violate it.

use std::collections::BTreeMap;

/// The leaders seen so far, by region and term.
#[derive(Debug, Default)]
pub(crate) struct ElectionSafety(BTreeMap<(u64, u64), u64>);

impl ElectionSafety {
    /// Observes `node` as the leader of `region` in `term`. Returns true the first time.
    pub(crate) fn leads(&mut self, region: u64, term: u64, node: u64) -> Result<bool, String> {
        match self.0.insert((region, term), node) {
            None => Ok(true),
            Some(known) if known == node => Ok(false),
            Some(known) => {
                Err(format!("n{known} and n{node} both lead region {region}, term {term}"))
            }
        }
    }

    /// Whether `node` has led `region` in `from_term` or a later one.
    pub(crate) fn has_led(&self, region: u64, node: u64, from_term: u64) -> bool {
        self.0.range((region, from_term)..=(region, u64::MAX)).any(|(_, leader)| *leader == node)
    }

    /// The number of elections.
    pub(crate) fn elections(&self) -> u64 {
        self.0.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_second_leader_of_a_term_is_noticed() {
        let mut oracle = ElectionSafety::default();
        for (region, term, node, news) in [(1, 2, 1, true), (1, 2, 1, false), (1, 3, 2, true)] {
            assert_eq!(oracle.leads(region, term, node), Ok(news));
        }
        assert_eq!(oracle.leads(2, 3, 3), Ok(true), "another region");
        assert_eq!(oracle.elections(), 3);
        expect!["n2 and n1 both lead region 1, term 3"]
            .assert_eq(&oracle.leads(1, 3, 1).unwrap_err());
    }
}
