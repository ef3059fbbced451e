//! Counts the reads that shared a ReadIndex round.

use crate::attribution::raft::facts::Facts;
use crate::results::figures::count;

/// The ReadIndex rounds that confirmed more than one read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SharedRounds {
    /// The number of reads in those rounds.
    reads: u64,
    /// The number of those that were the first of their round.
    first_reads: u64,
}

impl SharedRounds {
    /// Counts a read.
    pub fn add(&mut self, facts: &Facts) {
        if facts.batch > 1 && !facts.is_write() {
            self.reads += 1;
            self.first_reads += u64::from(facts.batch_leader.is_none());
        }
    }

    /// Returns a phrase such as "100 reads shared 5 ReadIndex rounds", or `None` for fewer than two such reads.
    pub fn describe(&self) -> Option<String> {
        let rounds = match (self.reads, self.first_reads) {
            // The trace of one read, fetched alone, does not have the others of its round.
            (0 | 1, _) => return None,
            // A selection of reads may lack the first of their round.
            (_, 0) => "the ReadIndex round of an earlier read".to_owned(),
            (_, rounds) => count(rounds, "ReadIndex round"),
        };
        Some(format!("{} shared {rounds}", count(self.reads, "read")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_read_alone_shares_nothing() {
        assert_eq!(SharedRounds { reads: 1, first_reads: 1 }.describe(), None);
        assert!(SharedRounds { reads: 2, first_reads: 1 }.describe().is_some());
    }
}
