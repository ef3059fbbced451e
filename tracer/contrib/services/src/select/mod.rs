//! Stage 3: proposes ways to split observations into a target and a reference group. Whether a
//! split is a finding is decided by the comparison.

pub(crate) mod attributes;
pub(crate) mod change_point;
pub mod counted;
pub(crate) mod outliers;
pub(crate) mod slow;
