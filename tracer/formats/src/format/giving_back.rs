//! Lists that are taken from their end, and give their memory back meanwhile: what is made of them needs it.

/// Gives back what a list that becomes shorter no longer needs, half of it at a time.
pub(super) fn give_back<T>(list: &mut Vec<T>) {
    /// Less is not worth a move.
    const LEAST: usize = 4_096;
    if list.capacity() > LEAST && list.len() < list.capacity() / 2 {
        list.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_left_stays() {
        let mut list: Vec<usize> = (0..100_000).collect();
        while let Some(last) = list.pop() {
            assert_eq!(last, list.len());
            give_back(&mut list);
            assert!(list.capacity() <= 4_096.max(2 * list.len() + 1));
        }
    }
}
