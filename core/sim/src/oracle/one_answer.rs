//! Every request gets exactly one response.
//!
//! Source: rules N1 to N5. A lost response is a hanging caller. A dropped callback responds with
//! `Stopped` (N2); from a running store, that counts as a lost response too.

use std::collections::BTreeMap;

use crate::world::requests::OpId;

/// The pending requests and their deadlines.
#[derive(Debug, Default)]
pub(crate) struct OneAnswer {
    /// The deadline of each pending request, in nanoseconds of true time.
    waiting: BTreeMap<OpId, u64>,
}

impl OneAnswer {
    /// Observes a request that must get a response by `deadline_ns`.
    pub(crate) fn asked(&mut self, op: OpId, deadline_ns: u64) {
        self.waiting.insert(op, deadline_ns);
    }

    /// Observes a response. `lost` marks the response of a dropped callback on a running store.
    pub(crate) fn answered(&mut self, op: OpId, lost: bool) -> Result<(), String> {
        if self.waiting.remove(&op).is_none() {
            return Err(format!("{op} was answered twice"));
        }
        if lost {
            return Err(format!("{op} was dropped without an answer by a store that runs"));
        }
        Ok(())
    }

    /// Checks for overdue requests. Call it only while all stores run and none is paused.
    pub(crate) fn overdue(&self, now_ns: u64) -> Result<(), String> {
        let late: Vec<_> = self
            .waiting
            .iter()
            .filter(|(_, deadline_ns)| **deadline_ns < now_ns)
            .map(|(op, _)| op.to_string())
            .collect();
        if late.is_empty() {
            return Ok(());
        }
        Err(format!("never answered, though their deadlines have passed: {}", late.join(", ")))
    }
}

/// Checks a read that timed out after `calm_ns` without faults. Such a read was lost, and only its
/// deadline hid that.
pub(crate) fn not_hung(op: OpId, calm_ns: u64, patience_ns: u64) -> Result<(), String> {
    if calm_ns < patience_ns {
        return Ok(());
    }
    let calm_ms = calm_ns / 1_000_000;
    Err(format!("{op} waited until its deadline, though nothing was wrong for {calm_ms} ms"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn timeout_without_faults_is_a_lost_read() {
        assert_eq!(not_hung(OpId(1), 0, 50), Ok(()));
        assert_eq!(not_hung(OpId(1), 49, 50), Ok(()));
        assert!(not_hung(OpId(1), 50_000_000, 50).unwrap_err().contains("wrong for 50 ms"));
    }

    #[test]
    fn double_lost_and_missing_answers_are_noticed() {
        let mut oracle = OneAnswer::default();
        (1..=4).for_each(|op| oracle.asked(OpId(op), 100 * op));
        assert_eq!(oracle.answered(OpId(1), false), Ok(()));
        expect!["op1 was answered twice"].assert_eq(&oracle.answered(OpId(1), false).unwrap_err());
        expect!["op2 was dropped without an answer by a store that runs"]
            .assert_eq(&oracle.answered(OpId(2), true).unwrap_err());
        assert_eq!(oracle.overdue(300), Ok(()));
        expect!["never answered, though their deadlines have passed: op3"]
            .assert_eq(&oracle.overdue(301).unwrap_err());
    }
}
