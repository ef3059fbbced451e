//! Lines that say that something began and, further on, that it ended, without an id for it: `tool_start` and
//! `tool_end`. An end belongs to the last beginning of its kind that names the same run and the same thing.

use super::names::{NAME, RUN_ID, TRACE_ID};
use super::own_words::{Part, TIMES, event_of};
use super::record::{Record, is_called};
use super::request_names::of_step;
use raftlens_model::{ArcStr, Attribute, Value};

/// More than run at the same time: older ones will not end any more.
const MAX_OPEN: usize = 256;

struct Begun {
    kind: String,
    /// Its run and its name, as far as it says them.
    names: [Option<String>; 2],
    entries: Vec<Attribute>,
}

/// What has begun and not ended.
#[derive(Default)]
pub(super) struct Pairs(Vec<Begun>);

impl Pairs {
    /// Takes a line; if it ends something, the fields of all of that, and the one that says so.
    pub(super) fn take(&mut self, entries: &[Attribute]) -> Option<(Vec<Attribute>, ArcStr)> {
        let (event, (part, kind)) = entries.iter().find_map(|it| Some((it, event_of(it)?)))?;
        let is_time = |it: &Attribute| TIMES.iter().any(|time| is_called(&it.key, time));
        let time = entries.iter().find(|it| is_time(it))?.value.clone();
        let is_other = |it: &&Attribute| it.key != event.key && !is_time(it);
        let mut others: Vec<Attribute> = entries.iter().filter(is_other).cloned().collect();
        let record = Record::new(&others);
        let names = [
            record.text(TRACE_ID).or_else(|| record.text(RUN_ID)),
            record.text(NAME).or_else(|| of_step(&record)),
        ];
        if part == Part::Begin {
            if self.0.len() == MAX_OPEN {
                self.0.remove(0);
            }
            others.push(Attribute { key: "start_time".into(), value: time });
            self.0.push(Begun { kind: kind.to_owned(), names, entries: others });
            return None;
        }
        let is_it = |begun: &Begun| {
            let mut both = begun.names.iter().zip(&names);
            begun.kind == kind
                && both.all(|(one, other)| one.is_none() || other.is_none() || one == other)
        };
        let begun = self.0.remove(self.0.iter().rposition(is_it)?);
        let name = begun.names[1].as_ref().or(names[1].as_ref()).map_or(kind, |it| it);
        let mut all = vec![
            Attribute { key: "name".into(), value: Value::Str(name.into()) },
            Attribute { key: "end_time".into(), value: time },
            event.clone(),
        ];
        // How it ended is known at its end.
        for entry in others.into_iter().chain(begun.entries) {
            if all.iter().all(|it| it.key != entry.key) {
                all.push(entry);
            }
        }
        Some((all, event.key.clone()))
    }
}
