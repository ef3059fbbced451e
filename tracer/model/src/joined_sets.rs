//! Which of many things hang together, as they are joined pair by pair.

/// Sets of numbers, each named by its least (Tarjan 1975, with halving of paths).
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
    fn numbers_that_are_connected_are_in_one_set() {
        // Rings of ten, joined in an order that has nothing to do with them.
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
