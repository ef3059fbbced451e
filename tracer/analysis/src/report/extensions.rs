//! What the report and the catalog ask the contrib crates.

use crate::detect::totals::Totals;
use crate::registry::registered;
use crate::results::cause_table::CauseRow;
use crate::results::finding::Finding;
use crate::results::label::FindingLabel;
use crate::results::logs::LogReport;

/// The findings in logs and metrics, strongest first, and their details in the same order.
pub struct LoggedFindings {
    pub findings: Vec<Finding>,
    /// The last row of their table by cause.
    pub total: CauseRow,
    pub details: LogReport,
}

/// The findings in logs and metrics, and the advice for their causes.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogReporting: Sync {
    /// Returns its entries in the catalog of causes, as TOML files.
    fn catalogs(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the findings; `None` if the input has neither logs nor metrics.
    fn findings(&self, totals: &Totals) -> Option<LoggedFindings> {
        None
    }

    /// Returns the stores that have advice of their own.
    fn stores(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the one of those that a product embeds.
    fn store_of_product(&self, name: &str) -> Option<&'static str> {
        None
    }

    /// Returns all its advice for a label, each after its store unless all stores have it.
    fn advice(&self, label: &str) -> Vec<(Option<&'static str>, &'static str)> {
        Vec::new()
    }

    /// Returns its advice for a label in one store.
    fn advice_for(&self, store: &str, label: &str) -> Vec<&'static str> {
        Vec::new()
    }
}

impl LogReporting for () {}
inventory::collect!(&'static dyn LogReporting);

pub(crate) fn logs() -> &'static dyn LogReporting {
    registered::<dyn LogReporting>().unwrap_or(&())
}

/// The labels of findings on services, and their advice.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait ServiceReporting: Sync {
    /// Returns its entries in the catalog of causes, as TOML.
    fn catalog(&self) -> &'static str {
        "groups = []"
    }

    /// Returns the usual advice for one of its labels.
    fn usual_advice(&self, label: FindingLabel) -> Option<&'static str> {
        None
    }
}

impl ServiceReporting for () {}
inventory::collect!(&'static dyn ServiceReporting);

pub(crate) fn services() -> &'static dyn ServiceReporting {
    registered::<dyn ServiceReporting>().unwrap_or(&())
}
