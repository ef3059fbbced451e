//! A disjoint-set (union-find) structure.

/// Union-find with path halving (Tarjan 1975). The smallest element represents each set.
pub struct JoinedSets(Vec<u32>);

impl JoinedSets {
    pub fn new(count: usize) -> JoinedSets {
        JoinedSets((0..count as u32).collect())
    }

    pub fn find(&mut self, number: u32) -> u32 {
        let mut at = number;
        while self.0[at as usize] != at {
            let above = self.0[at as usize];
            self.0[at as usize] = self.0[above as usize];
            at = above;
        }
        at
    }

    pub fn join(&mut self, one: u32, other: u32) {
        let (one, other) = (self.find(one), self.find(other));
        self.0[one.max(other) as usize] = one.min(other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connected_elements_share_a_representative() {
        // Cycles of ten elements, joined in an unrelated order.
        let mut sets = JoinedSets::new(1_000);
        for at in 0..1_000 {
            let one = at * 377 % 1_000;
            sets.join(one, one / 10 * 10 + (one + 1) % 10);
        }
        for number in 0..1_000 {
            assert_eq!(sets.find(number), number / 10 * 10);
        }
    }
}
