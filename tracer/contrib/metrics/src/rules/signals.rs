//! The tables in `stores/`: the signals of each store, and the rules that name a cause.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use raftlens_analysis::internal::results::{CauseTest, ETCD, PD, ReadStage};
use raftlens_analysis::{Cause, Unit};
use serde::Deserialize;

const TABLES: [&str; 5] = [
    include_str!("stores/etcd.toml"),
    include_str!("stores/apiserver.toml"),
    include_str!("stores/tikv.toml"),
    include_str!("stores/hashicorp.toml"),
    include_str!("stores/unnamed.toml"),
];
/// The signals of processes, containers and hosts, which every store has.
const COMMON: &str = include_str!("stores/common.toml");

// The ids of the signals that have the same meaning in every table.
pub(super) const FAILURES: &str = "failures";
pub(super) const ELECTIONS: &str = "elections";
pub(super) const NO_LEADER: &str = "no_leader";
pub(super) const DOWN: &str = "down";
pub(super) const DEVICE: &str = "device";
pub(super) const RTT: &str = "rtt";
pub(super) const FSYNC: &str = "fsync";
pub(super) const LATENCY: &str = "latency";

/// The signals and rules of one store.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct SignalTable {
    store: String,
    /// The store that this program is a client of.
    pub(super) calls: Option<String>,
    /// Parts of the names of the containers that run it.
    pub(super) containers: Vec<String>,
    /// The signals, the most upstream first.
    pub(super) signals: Vec<Signal>,
    /// The rules, the most upstream first.
    pub(super) causes: Vec<Rule>,
    pub(super) budgets: Vec<BudgetSignals>,
    /// The rise in mean latency that is an incident without a cause, in seconds, if not the usual one.
    pub(super) unexplained_rise: Option<f64>,
}

/// The ids of the signals that divide the time of one kind of read. Of each list, the first that a
/// cluster has is used.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct BudgetSignals {
    /// The kind of read, in the plural.
    pub(super) requests: String,
    pub(super) total: String,
    pub(super) pool: Vec<String>,
    /// A further wait for the pool, after the read has begun.
    pub(super) suspended: Option<String>,
    /// Without that: a time that includes it and all stages, and the other parts of that time.
    pub(super) whole: Option<String>,
    pub(super) setup: Option<String>,
    /// Whether the wait for the pool is that of one poll, of which a ReadIndex needs a second.
    pub(super) is_per_poll: bool,
    /// The reads that are answered in batches, and the time of a batch.
    pub(super) batched: Option<[String; 2]>,
    pub(super) snapshot: Vec<String>,
    pub(super) engine: Vec<String>,
}

/// How far upstream of slow requests a signal or a rule is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tier {
    Availability,
    Maintenance,
    /// A resource that became scarce although the workload did not use more of it.
    Resource,
    Workload,
    /// A resource that the workload may have used up.
    Saturation,
    Stage,
    #[default]
    Symptom,
}

/// How the value of a signal follows from its metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Measure {
    /// The mean of a histogram or summary.
    Mean,
    /// The increase of a counter per second.
    Rate,
    /// The increase of a counter, or the value of a gauge, divided by that of another.
    Ratio,
    /// The increase of a counter, divided by that of all its series and of another counter.
    Share,
    /// The increase of a counter.
    Total,
    /// The mean of a gauge.
    #[default]
    Level,
    /// The share of time in which a gauge is zero.
    Zero,
    /// The number of times that the process started.
    Restarts,
    /// The same, while the members restart one at a time.
    RestartsInTurn,
    /// The share of time without samples.
    Gaps,
}

impl Measure {
    /// Returns whether its value is a number of events, which grows with the length of a period.
    pub(super) fn counts_events(self) -> bool {
        matches!(self, Measure::Total | Measure::Restarts | Measure::RestartsInTurn)
    }
}

/// Whether a change of a signal is an incident.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Trigger {
    #[default]
    Never,
    /// It is the latency of requests.
    Latency,
    Always,
    /// Only if the latency of requests is not measured.
    Fallback,
}

/// A quantity that is compared before and during an incident.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Signal {
    pub(super) id: String,
    /// Its name in reports, with `{label}` if it is kept apart by a label.
    pub(super) name: String,
    pub(super) tier: Tier,
    pub(super) unit: Unit,
    pub(super) measure: Measure,
    /// The keys of the metrics that are summed.
    pub(super) of: Vec<String>,
    /// The label values that count; all if there are none.
    pub(super) labels: Vec<String>,
    pub(super) except: Vec<String>,
    /// For a share of failures: the status codes that are errors of the server. Any other code counts
    /// only while it is unusual.
    pub(super) errors: Vec<String>,
    /// Label values that count as another.
    pub(super) aliases: BTreeMap<String, String>,
    /// The key of the divisor of a ratio.
    pub(super) per: String,
    /// Whether each label value has a curve of its own.
    pub(super) by_label: bool,
    /// Whether its label is the id of a peer.
    pub(super) is_link: bool,
    /// The least rise that matters, in its unit.
    pub(super) floor: f64,
    /// The least factor of a change; 3 by default.
    pub(super) ratio: Option<f64>,
    /// Whether a fall is the change that matters.
    pub(super) falls: bool,
    /// The value that is a problem in any cluster.
    pub(super) limit: Option<f64>,
    /// The guideline for the p99 of its histogram, in seconds.
    pub(super) p99: Option<f64>,
    /// The time in seconds that more than a few observations should not exceed.
    pub(super) tail: Option<f64>,
    /// The key of its buckets, if that is not in `of`.
    pub(super) buckets: Option<String>,
    /// Whether reaching `limit` once is a problem, whatever came before.
    pub(super) is_hard_limit: bool,
    /// The least number of events of an incident, if the signal counts events.
    pub(super) events: Option<f64>,
    pub(super) trigger: Trigger,
    /// The most by which it follows what it measures, in seconds.
    pub(super) lag: f64,
    /// Whether it is higher on a leader, so that its baseline is the time in the same role.
    pub(super) depends_on_role: bool,
    /// Whether it is for dumps only, where it replaces any other signal with its id.
    pub(super) is_for_dumps: bool,
    /// Whether the summary of a member states it.
    pub(super) is_stated: bool,
    /// Whether it is listed only where it shows the cause.
    pub(super) is_auxiliary: bool,
    /// The words in the legend of a panel that shows it.
    pub(super) legends: Vec<String>,
    /// The signal that changes too if this one is more than a symptom.
    pub(super) checked_by: Option<String>,
    /// How to get its metrics, if they are missing.
    pub(super) source: Option<String>,
}

/// Which of the members with a change are at fault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Blame {
    /// Those whose value is near the highest.
    #[default]
    Highest,
    /// The member that all changed links have in common, or else the links.
    Links,
    /// The member with the most events, or the link between the two that have the most.
    Busiest,
    /// The leader before the incident.
    Leader,
    Nobody,
}

/// The conditions under which a change is the cause. Its lists have the ids of signals.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Rule {
    pub(super) tier: Tier,
    pub(super) signal: String,
    /// The label values that it applies to; all if there are none.
    pub(super) labels: Vec<String>,
    /// One of these must have changed on the same member, or on any.
    pub(super) needs: Vec<String>,
    pub(super) needs_anywhere: Vec<String>,
    /// The resources that it takes, of which one must have changed on the same member, or on any. If
    /// none is measured, the size test stays unchecked.
    pub(super) uses: Vec<String>,
    pub(super) uses_anywhere: Vec<String>,
    /// None of these may have changed on the same member, or on any.
    pub(super) unless: Vec<String>,
    pub(super) unless_anywhere: Vec<String>,
    /// The member must lack the metrics of this signal.
    pub(super) without: Option<String>,
    /// The change explains a rise in latency of at most this multiple of itself.
    pub(super) reach: Option<f64>,
    /// The stages of a read that it delays. They must be the ones that grew, if reads slowed.
    pub(super) stages: Vec<ReadStage>,
    pub(super) cause: Option<Cause>,
    /// The tests that its signal can fail but not pass. A stage that a process times itself cannot
    /// show the place, and a volume of work cannot show how much time it takes.
    pub(super) unchecked: Vec<CauseTest>,
    /// Whether it explains only failures, and leaves any latency to another cause.
    pub(super) is_rejection: bool,
    /// Whether its signal is the incident itself, which then needs no test. So is any in the first tier.
    pub(super) is_self_evident: bool,
    /// Whether the cause is itself the symptom of something that logs may show.
    pub(super) is_symptom: bool,
    pub(super) blame: Blame,
    /// The signal that a timeline draws, if not the rule's own.
    pub(super) plot: Option<String>,
    /// The finding, with `{members}`, `{label}`, `{change}` and `{during}`.
    pub(super) headline: String,
    /// The advice; by default that of the store for the cause.
    pub(super) help: Vec<String>,
    /// The key of the store's advice, if it is not the cause.
    pub(super) topic: Option<String>,
}

impl Signal {
    /// Returns whether a value differs enough from its baseline to matter.
    pub(super) fn is_change(&self, before: f64, during: f64) -> bool {
        /// Fault-free runs of etcd on a shared host vary by a factor of up to two.
        const DEFAULT_RATIO: f64 = 3.0;

        let (low, high) = if self.falls { (during, before) } else { (before, during) };
        high > low && high - low >= self.floor && high >= low * self.ratio.unwrap_or(DEFAULT_RATIO)
    }

    pub(super) fn is_over_limit(&self, value: f64) -> bool {
        self.limit.is_some_and(|limit| value >= limit)
    }

    /// Returns whether the series with this label value counts.
    pub(super) fn has_label(&self, label: &str) -> bool {
        let is_in = |labels: &[String]| labels.iter().any(|known| known == label);
        (self.labels.is_empty() || is_in(&self.labels)) && !is_in(&self.except)
    }

    /// Returns the label value that another counts as.
    pub(super) fn canonical<'a>(&'a self, label: &'a str) -> &'a str {
        self.aliases.get(label).map_or(label, String::as_str)
    }

    /// Returns whether a panel's legend, or the name of a recording rule, means this signal.
    pub(super) fn has_legend(&self, legend: &str) -> bool {
        let legend = legend.to_lowercase().replace(['_', '-'], " ");
        self.legends.iter().any(|words| legend.contains(words))
    }
}

/// Returns the parsed tables. A unit test ensures that they are valid.
fn tables() -> &'static [SignalTable] {
    static PARSED: OnceLock<Vec<SignalTable>> = OnceLock::new();
    PARSED.get_or_init(|| {
        let common: SignalTable = toml::from_str(COMMON).unwrap_or_default();
        let with_common = |mut table: SignalTable| {
            table.signals.extend(common.signals.iter().cloned());
            table.causes.extend(common.causes.iter().cloned());

            // The sort is stable, so within a tier a store's own rules come first.
            table.signals.sort_by_key(|signal| signal.tier);
            table.causes.sort_by_key(|rule| rule.tier);
            table
        };
        TABLES.iter().map(|text| with_common(toml::from_str(text).unwrap_or_default())).collect()
    })
}

impl Rule {
    pub(super) fn cause(&self) -> Cause {
        self.cause.unwrap_or(Cause::Unknown)
    }

    pub(super) fn needs_no_test(&self) -> bool {
        self.is_self_evident || self.tier == Tier::Availability
    }

    /// Returns whether nothing in the cluster itself is upstream of it.
    pub(super) fn is_root(&self) -> bool {
        self.tier <= Tier::Workload && self.cause != Some(Cause::SnapshotInstall)
    }
}

/// Returns the help lines of the rules for a label, each after its store, unless all stores have it.
pub fn advice(label: &str) -> Vec<(Option<&'static str>, &'static str)> {
    let lines = |table: &'static SignalTable| {
        let rules = table.causes.iter().filter(|rule| rule.cause().as_str() == label);
        rules.flat_map(|rule| &rule.help).map(String::as_str)
    };

    let mut advice = Vec::new();
    for table in tables() {
        for line in lines(table) {
            let is_common = tables().iter().all(|other| lines(other).any(|known| known == line));
            advice.push(((!is_common).then_some(table.store.as_str()), line));
        }
    }
    advice
}

/// Returns the store whose metrics a program exports: PD has those of the etcd that it embeds.
pub(super) fn exporter(store: &str) -> &str {
    if store == PD { ETCD } else { store }
}

/// Returns the table of a store, or else that of series without a name.
pub(super) fn table(store: &str) -> &'static SignalTable {
    static EMPTY: OnceLock<SignalTable> = OnceLock::new();
    let known = tables().iter().find(|table| table.store == exporter(store));
    known.or(tables().last()).unwrap_or_else(|| EMPTY.get_or_init(SignalTable::default))
}

/// Returns the store whose signals the legends of a panel name.
pub fn store_of_panel<'a>(legends: impl Iterator<Item = &'a str> + Clone) -> &'static str {
    let is_shown = |signal: &Signal| legends.clone().any(|legend| signal.has_legend(legend));
    let known = tables().iter().find(|table| table.signals.iter().any(is_shown));
    &known.unwrap_or(table("")).store
}

#[cfg(test)]
mod tests {
    use crate::readers::{PANEL_DURATION, PANEL_NUMBER, known_metrics};

    use super::*;

    #[test]
    fn the_tables_name_only_known_metrics_and_signals() {
        for text in TABLES.into_iter().chain([COMMON]) {
            toml::from_str::<SignalTable>(text).unwrap();
        }
        let is_metric = |key: &str| {
            [PANEL_DURATION, PANEL_NUMBER].contains(&key)
                || known_metrics().iter().any(|metric| metric.key == key)
        };
        let is_signal = |id: &String| {
            tables().iter().flat_map(|table| &table.signals).any(|signal| signal.id == *id)
        };

        for table in tables() {
            for signal in &table.signals {
                let has_sum = signal.measure == Measure::Mean && !signal.is_for_dumps;
                let suffix = if has_sum { "_sum_us" } else { "" };
                assert!(
                    signal.of.iter().all(|key| is_metric(&format!("{key}{suffix}"))),
                    "{signal:?}"
                );
                let is_quotient = matches!(signal.measure, Measure::Ratio | Measure::Share);
                assert_eq!(is_quotient, is_metric(&signal.per), "{signal:?}");
            }
            for budget in &table.budgets {
                let stages = [&budget.pool, &budget.snapshot, &budget.engine].into_iter().flatten();
                let parts = [&budget.suspended, &budget.whole, &budget.setup].into_iter().flatten();
                let others = parts.chain(budget.batched.iter().flatten());
                assert!(stages.chain(others).chain([&budget.total]).all(is_signal), "{budget:?}");
            }
            for rule in &table.causes {
                let lists = [
                    &rule.needs,
                    &rule.needs_anywhere,
                    &rule.uses,
                    &rule.uses_anywhere,
                    &rule.unless,
                    &rule.unless_anywhere,
                ];
                let mut ids = lists.into_iter().flatten().chain(&rule.without).chain(&rule.plot);
                assert!(ids.all(is_signal) && is_signal(&rule.signal), "{rule:?}");
                assert!(rule.cause.is_some(), "{rule:?}");
            }
        }
    }
}
