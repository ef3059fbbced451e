//! Script commands that inspect the world (`show`, `count`, `mark`, `check`) or annotate its
//! diagram (`begin`, `say`).

use raftlens_core::LeaseState;

use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::history::{Op, OpKind};
use crate::oracle::Violation;
use crate::script::commands::counted as messages;
use crate::script::stage::Stage;

impl Stage {
    pub(super) fn show_command(
        &mut self,
        name: &str,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        match name {
            "show" => self.show(words),
            "count" => self.count(words).map(|came| vec![came]),
            "mark" => {
                self.world.start_tally();
                self.marked = self.last_indexes();
                Ok(Vec::new())
            }
            "begin" => {
                self.world.keep_story(self.world.now_ns()..u64::MAX);
                Ok(Vec::new())
            }
            "say" => {
                let node = self.node(words)?;
                self.world.remark(Some(node), words.rest());
                Ok(Vec::new())
            }
            _ => {
                let mut came = vec![self.check()];
                came.extend(self.covered_rules());
                Ok(came)
            }
        }
    }

    fn show(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let known = ["leader", "lease", "replica", "value", "regions", "held", "asleep", "index"];
        let came = match words.one_of("argument", &known)? {
            "leader" => match self.world.leader(self.region(words)?) {
                Some(node) => format!("n{node}"),
                None => "nobody".to_owned(),
            },
            "lease" => {
                let (node, region) = (self.node(words)?, self.region(words)?);
                self.lease(node, region)
            }
            "replica" => {
                let (node, region) = (self.node(words)?, self.region(words)?);
                self.replica(node, region)
            }
            "asleep" => {
                let region = self.region(words)?;
                let asleep: Vec<String> = (1..=self.world.nodes())
                    .filter(|node| {
                        self.world.replica(*node, region).is_some_and(|peer| peer.is_asleep)
                    })
                    .map(|node| format!("n{node}"))
                    .collect();
                if asleep.is_empty() { "nobody".to_owned() } else { asleep.join(", ") }
            }
            "index" => {
                let op = self.request(words.word("a name")?)?;
                match self.world.read_index_of(op) {
                    Some(index) => format!("{index}"),
                    None => "none so far".to_owned(),
                }
            }
            "value" => {
                let key = words.key()?;
                let value = |node| match self.world.applied_value(node, &key) {
                    Some(value) => format!("{} on n{node}", value.escape_ascii()),
                    None => format!("nothing on n{node}"),
                };
                let values: Vec<String> = (1..=self.world.nodes()).map(value).collect();
                values.join(", ")
            }
            "regions" => {
                let regions = self.world.known_regions();
                let line = |region: &std::sync::Arc<raftlens_core::Region>| {
                    let (start, end) = (&region.start_key, &region.end_key);
                    let (start, end) = (start.escape_ascii(), end.escape_ascii());
                    format!("r{} has [{start}, {end}) at {}", region.id, region.epoch)
                };
                return Ok(regions.iter().map(line).collect());
            }
            _ => {
                let held = self.world.held();
                return Ok(if held.is_empty() { vec!["nothing".to_owned()] } else { held });
            }
        };
        Ok(vec![came])
    }

    fn lease(&self, node: u64, region: u64) -> String {
        let left_ns = self.world.lease_left_ns(node, region).unwrap_or_default();
        match self.world.lease_state(node, region) {
            Some(LeaseState::Valid) => format!("valid for {:.1} ms", left_ns as f64 / 1e6),
            Some(LeaseState::Suspect) => "suspect".to_owned(),
            Some(LeaseState::Expired) => "expired".to_owned(),
            None => format!("n{node} does not lead"),
        }
    }

    fn replica(&self, node: u64, region: u64) -> String {
        let Some(view) = self.world.replica(node, region) else {
            return format!("n{node} has none that runs");
        };
        let role = if view.is_leader { "leads" } else { "follows" };
        let behind = view.commit.saturating_sub(view.applied);
        format!("{role} in term {}, {behind} of its commits to apply", view.term)
    }

    /// `count rounds n1`, `count MsgReadIndex n3->n1`, `count entries n1`, all since `mark`.
    fn count(&mut self, words: &mut Words<'_>) -> Result<String, Mistake> {
        let counted = |count: u64, one: &str, more: &str| match count {
            1 => format!("1 {one}"),
            _ => format!("{count} {more}"),
        };
        if words.flag("rounds") {
            let node = self.node(words)?;
            let rounds = self.world.tally().map_or(0, |tally| tally.read_rounds(node));
            return Ok(counted(rounds as u64, "read-index round", "read-index rounds"));
        }
        if words.flag("entries") {
            let (node, region) = (self.node(words)?, self.region(words)?);
            let last = self.last_indexes().get(&(node, region)).copied().unwrap_or_default();
            let marked = self.marked.get(&(node, region)).copied().unwrap_or_default();
            return Ok(counted(last.saturating_sub(marked), "log entry", "log entries"));
        }
        let (pattern, edges) = self.known().messages(words)?;
        let sent = |(from, to): (u64, u64)| {
            self.world.tally().map_or(0, |tally| tally.sent(pattern, from, to))
        };
        Ok(messages(edges.pairs().map(sent).sum::<u64>() as usize))
    }

    fn last_indexes(&self) -> std::collections::BTreeMap<(u64, u64), u64> {
        let mut indexes = std::collections::BTreeMap::new();
        for region in self.world.known_regions().iter().map(|region| region.id) {
            for node in 1..=self.world.nodes() {
                if let Some(view) = self.world.replica(node, region) {
                    indexes.insert((node, region), view.last);
                }
            }
        }
        indexes
    }

    /// The disabled rules that cannot have an effect in this world.
    fn covered_rules(&self) -> Option<String> {
        let covered = self.world.covered_rules();
        let is_sound = self.world.violations().is_empty();
        (is_sound && !covered.is_empty()).then(|| {
            format!(
                "without {} nothing shows in strict consistency: begin with `world consistency=tikv`",
                covered.join(", ")
            )
        })
    }

    /// Checks the history. Violations are printed as for any other command.
    fn check(&mut self) -> String {
        let is_linearizable = self.world.check_history();
        match self.world.violations().len() {
            0 => "sound".to_owned(),
            _ if is_linearizable => "linearizable, but not sound".to_owned(),
            _ => "not linearizable".to_owned(),
        }
    }
}

/// Formats a violation and its operations, in invocation order.
pub(super) fn violation(violation: &Violation) -> Vec<String> {
    if violation.needs_no_witness() {
        return vec![format!("violation of {}: {}", violation.invariant.as_str(), violation.words)];
    }

    // If there are operations, print them instead of the long explanation.
    let words = match violation.operations.is_empty() {
        true => violation.words.as_str(),
        false => violation.words.split(": ").next().unwrap_or_default(),
    };
    let head = format!("violation of {}: {words}", violation.invariant.as_str());
    let mut operations: Vec<&Op> = violation.operations.iter().collect();
    operations.sort_by_key(|op| op.invoked_ns);
    std::iter::once(head).chain(operations.into_iter().map(operation)).collect()
}

fn operation(op: &Op) -> String {
    let ms = |ns: u64| format!("{:.3} ms", ns as f64 / 1e6);
    let until = op.returned_ns.map_or("without an end".to_owned(), |ns| format!("to {}", ms(ns)));
    let from = ms(op.invoked_ns);
    match &op.kind {
        OpKind::Write(value) => {
            format!("    {} written, from {from} {until}", value.escape_ascii())
        }
        OpKind::Read(value) => {
            let value = value.as_deref().unwrap_or(b"nothing").escape_ascii();
            format!("    {value} read, from {from} {until}")
        }
    }
}
