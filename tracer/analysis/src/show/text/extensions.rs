//! The sections of the text report that the contrib crates write.

use raftlens_model::WaitState;

use crate::analysis::Analysis;
use crate::registry::registered;
use crate::results::budget::Budget;
use crate::results::finding::Finding;
use crate::results::wait_labels::wait_label;
use crate::show::document::Document;
use crate::show::text::Text;

/// The section on logs and metrics.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogText: Sync {
    /// Adds its section, which has these findings, to the text report.
    fn write_section(&self, text: &Text<'_>, document: &mut Document, found: &[&Finding]) {}

    /// Returns the name of [`WaitState::Agreement`] in an input.
    fn agreement_label(&self, analysis: &Analysis) -> String {
        wait_label(WaitState::Agreement).to_owned()
    }
}

impl LogText for () {}
inventory::collect!(&'static dyn LogText);

pub(crate) fn logs() -> &'static dyn LogText {
    registered::<dyn LogText>().unwrap_or(&())
}

/// The section on the requests of services.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait ServiceText: Sync {
    /// Adds that section, which has these findings.
    fn write_section(
        &self,
        text: &Text<'_>,
        document: &mut Document,
        budget: &Budget,
        found: &[&Finding],
    ) {
        super::budget::summary(document, &[budget]);
        text.hint_at_period(document, budget);
    }
}

impl ServiceText for () {}
inventory::collect!(&'static dyn ServiceText);

pub(crate) fn services() -> &'static dyn ServiceText {
    registered::<dyn ServiceText>().unwrap_or(&())
}
