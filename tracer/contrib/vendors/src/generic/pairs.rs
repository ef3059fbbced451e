//! Pairs start and end events that have no span id, such as `tool_start` and `tool_end`. An end
//! matches the latest start of the same kind with the same run and name.

use raftlens_formats::internal::format::{NAME, RUN_ID, Record, TRACE_ID, key_matches};
use raftlens_model::{ArcStr, Attribute, Value};

use super::request_names::step_name;
use super::translate::{Boundary, TIMES, event_of};

/// Maximum number of open starts. Beyond it, the oldest are assumed never to end.
const MAX_OPEN: usize = 256;

struct OpenEvent {
    kind: String,
    /// Its run and its name, where present.
    names: [Option<String>; 2],
    entries: Vec<Attribute>,
}

/// The starts that have no end yet.
#[derive(Default)]
pub(super) struct Pairs(Vec<OpenEvent>);

impl Pairs {
    /// Processes a line. If it ends a span, returns the merged fields and the key that marks the
    /// end.
    pub(super) fn take(&mut self, entries: &[Attribute]) -> Option<(Vec<Attribute>, ArcStr)> {
        let (event, (part, kind)) =
            entries.iter().find_map(|entry| Some((entry, event_of(entry)?)))?;
        let is_time = |entry: &Attribute| TIMES.iter().any(|time| key_matches(&entry.key, time));
        let time = entries.iter().find(|entry| is_time(entry))?.value.clone();
        let is_other = |entry: &&Attribute| entry.key != event.key && !is_time(entry);
        let mut others: Vec<Attribute> = entries.iter().filter(is_other).cloned().collect();
        let record = Record::new(&others);
        let names = [
            record.text(TRACE_ID).or_else(|| record.text(RUN_ID)),
            record.text(NAME).or_else(|| step_name(&record)),
        ];
        if part == Boundary::Begin {
            if self.0.len() == MAX_OPEN {
                self.0.remove(0);
            }
            others.push(Attribute { key: "start_time".into(), value: time });
            self.0.push(OpenEvent { kind: kind.to_owned(), names, entries: others });
            return None;
        }
        let is_match = |begun: &OpenEvent| {
            let mut both = begun.names.iter().zip(&names);
            begun.kind == kind
                && both.all(|(one, other)| one.is_none() || other.is_none() || one == other)
        };
        let begun = self.0.remove(self.0.iter().rposition(is_match)?);
        let name = begun.names[1].as_ref().or(names[1].as_ref()).map_or(kind, |name| name);
        let mut all = vec![
            Attribute { key: "name".into(), value: Value::Str(name.into()) },
            Attribute { key: "end_time".into(), value: time },
            event.clone(),
        ];
        // The end record has the final status.
        for entry in others.into_iter().chain(begun.entries) {
            if all.iter().all(|attribute| attribute.key != entry.key) {
                all.push(entry);
            }
        }
        Some((all, event.key.clone()))
    }
}
