//! The four tests of a cause, and how a claim fared in them.

use std::fmt;

use serde::Deserialize;

use super::confidence::Confidence;

/// A test that a claim must pass to be called a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CauseTest {
    /// It does not begin after the symptom.
    Order,
    /// It accounts for much of the excess time.
    Size,
    /// The slow requests depend on the member that has it.
    Place,
    /// It does not occur as well where it does no harm.
    Contrast,
}

/// The result of one test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    /// The claim is of a kind that cannot fail it, so it was not run.
    NotNeeded,
    /// The input cannot show it.
    Unchecked,
    /// With the facts that contradict the claim.
    Failed(String),
}

/// The results of all four tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcomes {
    pub order: Outcome,
    pub size: Outcome,
    pub place: Outcome,
    pub contrast: Outcome,
}

/// A claim that failed a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejected {
    /// The label that its finding would have had.
    pub label: &'static str,
    pub test: CauseTest,
    pub reason: String,
}

impl Outcomes {
    pub fn each(&self) -> [(CauseTest, &Outcome); 4] {
        [
            (CauseTest::Order, &self.order),
            (CauseTest::Size, &self.size),
            (CauseTest::Place, &self.place),
            (CauseTest::Contrast, &self.contrast),
        ]
    }
}

impl fmt::Display for CauseTest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CauseTest::Order => "order",
            CauseTest::Size => "size",
            CauseTest::Place => "place",
            CauseTest::Contrast => "contrast",
        })
    }
}

impl fmt::Display for Outcomes {
    /// Writes `order passed, size not checked, ...`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.each().map(|(test, outcome)| match outcome {
            Outcome::Passed => format!("{test} passed"),
            Outcome::NotNeeded => format!("{test} not needed"),
            Outcome::Unchecked => format!("{test} not checked"),
            Outcome::Failed(_) => format!("{test} failed"),
        });
        f.write_str(&parts.join(", "))
    }
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} failed the {} test: {}", self.label, self.test, self.reason)
    }
}

impl Outcome {
    fn is_met(&self) -> bool {
        matches!(self, Outcome::Passed | Outcome::NotNeeded)
    }
}

impl Outcomes {
    /// Returns the first test that failed, with the reason.
    pub fn failure(&self) -> Option<(CauseTest, &str)> {
        self.each().into_iter().find_map(|(test, outcome)| match outcome {
            Outcome::Failed(reason) => Some((test, reason.as_str())),
            _ => None,
        })
    }

    /// Withdraws a pass, for a test that the claim's evidence cannot pass but only fail.
    pub fn leave_unchecked(&mut self, test: CauseTest) {
        let outcome = match test {
            CauseTest::Order => &mut self.order,
            CauseTest::Size => &mut self.size,
            CauseTest::Place => &mut self.place,
            CauseTest::Contrast => &mut self.contrast,
        };
        if outcome.is_met() {
            *outcome = Outcome::Unchecked;
        }
    }

    /// Returns the confidence of a claim that failed no test.
    pub fn confidence(&self) -> Confidence {
        match self.each().iter().filter(|(_, outcome)| !outcome.is_met()).count() {
            0 => Confidence::Confirmed,
            1 => Confidence::Likely,
            _ => Confidence::Possible,
        }
    }
}
