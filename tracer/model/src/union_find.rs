//! A disjoint-set (union-find) structure.

/// Union-find with path halving (Tarjan 1975). The smallest element represents each set.
pub struct UnionFind(Vec<u32>);

impl UnionFind {
    pub fn new(count: usize) -> UnionFind {
        UnionFind((0..count as u32).collect())
    }

    pub fn find(&mut self, element: u32) -> u32 {
        let mut at = element;
        while self.0[at as usize] != at {
            let parent = self.0[at as usize];
            self.0[at as usize] = self.0[parent as usize];
            at = parent;
        }
        at
    }

    /// Merges two sets. Returns `false` if they were already one.
    pub fn join(&mut self, one: u32, other: u32) -> bool {
        let (one, other) = (self.find(one), self.find(other));
        self.0[one.max(other) as usize] = one.min(other);
        one != other
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connected_elements_share_a_representative() {
        // Cycles of ten elements, joined in an unrelated order.
        let mut sets = UnionFind::new(1_000);
        for at in 0..1_000 {
            let one = at * 377 % 1_000;
            sets.join(one, one / 10 * 10 + (one + 1) % 10);
        }
        for element in 0..1_000 {
            assert_eq!(sets.find(element), element / 10 * 10);
        }
    }
}
