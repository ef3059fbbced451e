//! Scores the verdicts on etcd clusters against the injected faults.

use std::time::Duration;

/// Maximum share of the runs with a fault in which the report names another cause, or misses the slow reads.
const MAX_WRONG_SHARE: f64 = 0.05;
/// Maximum share of abstentions among the runs whose fault delayed reads. The first finding was `possible`
/// in 16 of 36 runs of all faults on etcd 3.4, and in 5 of 8 recorded runs on 3.6 and 3.7.
const MAX_ABSTAINED_SHARE: f64 = 2.0 / 3.0;
/// etcd's threshold for logging a slow request.
const LOGGED_FROM: Duration = Duration::from_millis(100);

/// The first finding of a report.
#[derive(Clone)]
pub(super) struct Verdict {
    pub(super) cause: String,
    pub(super) confidence: String,
}

/// What was injected into one cluster, and what raftlens reported.
pub(super) struct Run {
    /// The injected cause; `None` without a fault.
    pub(super) cause: Option<&'static str>,
    /// The maximum read latency; zero if it was not measured.
    pub(super) longest_read: Duration,
    pub(super) from_logs: Option<Verdict>,
    pub(super) with_metrics: Option<Verdict>,
}

/// How the verdict on the logs of a run compares with its fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The report names the injected cause first.
    Named,
    /// The report has the slow reads, and says that the log does not show why.
    Abstained,
    /// The report names another cause, or has no finding although reads were slow.
    Wrong,
    /// The fault made no read slow enough to be logged, and the report has no finding.
    Harmless,
    /// There was no fault, and the report has no finding.
    Clean,
    /// There was no fault and no slow read, but the report has a finding.
    FalseAlarm,
    /// Reads were slow without a fault, so the machine was busy and any verdict may be true.
    Busy,
}

impl Run {
    fn outcome(&self) -> Outcome {
        let has_slow_read = self.longest_read >= LOGGED_FROM;
        let has_only_fast_reads = !has_slow_read && !self.longest_read.is_zero();

        match (self.cause, &self.from_logs) {
            (None, _) if has_slow_read => Outcome::Busy,
            (None, None) => Outcome::Clean,
            (None, Some(_)) => Outcome::FalseAlarm,
            (Some(_), None) if has_only_fast_reads => Outcome::Harmless,
            // The text of such a finding has no label, whatever its name in JSON is.
            (Some(_), Some(verdict)) if verdict.confidence == "possible" => Outcome::Abstained,
            (Some(cause), Some(verdict)) if verdict.cause == cause => Outcome::Named,
            (Some(_), _) => Outcome::Wrong,
        }
    }

    /// Returns the number of its verdicts that confirm a cause that was not injected.
    fn false_confirmations(&self) -> usize {
        let verdicts = self.from_logs.iter().chain(&self.with_metrics);
        let confirmed = verdicts.filter(|verdict| verdict.confidence == "confirmed");
        confirmed.filter(|verdict| Some(&*verdict.cause) != self.cause).count()
    }
}

/// The number of runs with each outcome that has a limit.
#[derive(Debug, Default)]
pub(super) struct Score {
    named: usize,
    abstained: usize,
    wrong: usize,
    harmless: usize,
    false_alarms: usize,
    false_confirmations: usize,
}

impl Score {
    /// Counts a run, and returns its outcome.
    pub(super) fn add(&mut self, run: &Run) -> Outcome {
        let outcome = run.outcome();
        match outcome {
            Outcome::Named => self.named += 1,
            Outcome::Abstained => self.abstained += 1,
            Outcome::Wrong => self.wrong += 1,
            Outcome::Harmless => self.harmless += 1,
            Outcome::FalseAlarm => self.false_alarms += 1,
            Outcome::Clean => {}
            Outcome::Busy => return outcome,
        }

        self.false_confirmations += run.false_confirmations();
        outcome
    }

    /// Fails if the reports claim what is false.
    pub(super) fn check_claims(&self) -> Result<(), &'static str> {
        if self.false_alarms > 0 {
            return Err("a slow read was claimed where there was none");
        }
        if self.false_confirmations > 0 {
            return Err("a confirmed verdict was wrong");
        }

        let faults = self.named + self.abstained + self.wrong + self.harmless;
        if self.wrong as f64 > faults as f64 * MAX_WRONG_SHARE {
            return Err("too many verdicts were wrong");
        }
        Ok(())
    }

    /// Fails if the reports on a run of all faults name too few causes.
    pub(super) fn check_abstentions(&self) -> Result<(), &'static str> {
        let harmful = self.named + self.abstained + self.wrong;
        if self.named == 0 || self.abstained as f64 > harmful as f64 * MAX_ABSTAINED_SHARE {
            return Err("too few causes were named");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DISK: Option<&str> = Some("disk_sync");

    /// Returns a run from its cause, its longest read, and a verdict such as `disk_sync likely`.
    fn run(cause: Option<&'static str>, longest_read_ms: u64, verdict: &str) -> Run {
        let from_logs = verdict.split_once(' ').map(|(cause, confidence)| Verdict {
            cause: cause.to_owned(),
            confidence: confidence.to_owned(),
        });
        let longest_read = Duration::from_millis(longest_read_ms);
        Run { cause, longest_read, with_metrics: from_logs.clone(), from_logs }
    }

    /// Scores so many runs with each verdict on a slow disk.
    fn check(verdicts: &[(usize, &str)]) -> Result<(), &'static str> {
        let mut score = Score::default();
        for (runs, verdict) in verdicts {
            for _ in 0..*runs {
                score.add(&run(DISK, 900, verdict));
            }
        }
        score.check_claims().and(score.check_abstentions())
    }

    #[test]
    fn a_possible_cause_is_an_abstention_and_silence_is_wrong() {
        let cases = [
            (DISK, 900, "disk_sync likely", Outcome::Named),
            (DISK, 900, "disk_sync possible", Outcome::Abstained),
            (DISK, 900, "quorum_slow possible", Outcome::Abstained),
            (DISK, 900, "compaction likely", Outcome::Wrong),
            (DISK, 900, "", Outcome::Wrong),
            (DISK, 0, "", Outcome::Wrong),
            (DISK, 20, "", Outcome::Harmless),
            (None, 20, "", Outcome::Clean),
            (None, 20, "quorum_slow possible", Outcome::FalseAlarm),
            (None, 900, "disk_sync confirmed", Outcome::Busy),
        ];
        for (cause, longest_read_ms, verdict, outcome) in cases {
            assert_eq!(run(cause, longest_read_ms, verdict).outcome(), outcome, "{verdict}");
        }
    }

    #[test]
    fn a_product_fails_that_names_too_few_causes_or_false_ones() {
        let (named, abstained) = ("disk_sync likely", "quorum_slow possible");
        assert_eq!(check(&[(19, named), (16, abstained), (1, "compaction likely")]), Ok(()));

        let too_few = Err("too few causes were named");
        assert_eq!(check(&[(36, abstained)]), too_few);
        assert_eq!(check(&[(11, named), (25, abstained)]), too_few);

        let too_wrong = Err("too many verdicts were wrong");
        assert_eq!(check(&[(36, "")]), too_wrong);
        assert_eq!(check(&[(34, named), (2, "compaction likely")]), too_wrong);

        let confirmed = check(&[(35, named), (1, "compaction confirmed")]);
        assert_eq!(confirmed, Err("a confirmed verdict was wrong"));
    }
}
