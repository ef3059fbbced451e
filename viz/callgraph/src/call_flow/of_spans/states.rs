//! Describes the fields and records that an author shows, and finds the steps that use them.

use raftlens_graph::internal::Placement;
use raftlens_render::internal::{State, StepWords};
use raftlens_source::NameKind;
use raftlens_source::internal::outline::{NameId, StepKind};

use super::{ChartOfSpans, SourceOfSpans};
use crate::aliases::ends_with;
use crate::call_flow::fields::{Transfer, find_fields};

/// Most calls of functions without a span between a step and its use of a state.
pub(super) const MAX_CALLS: usize = 2;
/// Most rows of a record. With more, it is as tall as three steps.
const MAX_ROWS: usize = 5;
/// Most methods that the edge to a field names.
const MAX_METHODS: usize = 3;

impl SourceOfSpans {
    /// Returns the fields, structs and variants that a name may mean.
    pub(super) fn find_states(&self, name: &str) -> Vec<NameId> {
        let (names, data) = (&self.model.graph.names, &self.model.outlines.data);
        let mut found = find_fields(&self.model, name);
        found.extend(data.keys().filter(|id| ends_with(&names[**id].name, name)));
        found.sort_unstable();

        // A variant often has the name of the struct that it wraps.
        if found.iter().any(|id| names[*id].name == name) {
            found.retain(|id| names[*id].name == name);
        }
        found
    }

    pub(super) fn state(&self, id: NameId) -> State {
        let (declared, outlines) = (&self.model.graph.names[id], &self.model.outlines);
        let text = self.text(&declared.file);
        let mut state = State {
            name: declared.name.clone(),
            note: self.note(&declared.file, declared.line, &declared.name),
            location: Some((declared.file.to_string(), declared.line)),
            ..State::default()
        };

        if let Some(field) = outlines.fields.get(&id).filter(|_| declared.kind == NameKind::Field) {
            let range =
                outlines.data.get(&field.owner).and_then(|it| it.fields.get(field.position));
            let declaration = range.map(|range| text.code(*range)).unwrap_or_default();
            state.type_name = declaration.split_once(':').map(|(_, ty)| ty.trim().to_owned());
            state.name = state.name.replace("::", ".");
            return state;
        }

        let ranges = outlines.data.get(&id).map_or(&[][..], |data| &data.fields);
        let shown = if ranges.len() > MAX_ROWS { MAX_ROWS - 1 } else { ranges.len() };
        state.fields.extend(ranges[..shown].iter().map(|range| text.code(*range)));
        state.fields.extend(
            (shown < ranges.len()).then(|| format!("{} more fields", ranges.len() - shown)),
        );
        state
    }

    /// Returns the words for an event whose title names a record, a variant, a field or a function.
    pub(super) fn event_words(&self, title: &str) -> Option<Placement> {
        let mut states = self.find_states(title);
        states.extend(find_fields(&self.model, &title.replace("::", ".")));
        states.dedup();
        let functions =
            Vec::from_iter(self.model.graph.functions.iter().filter(|it| it.name == title));

        let State { fields, note, .. } = match (&states[..], &functions[..]) {
            ([only], _) => self.state(*only),
            ([], [only]) => {
                State { note: self.note(&only.file, only.line, title), ..State::default() }
            }
            _ => return None,
        };
        Some(Placement::Found(StepWords { fields, note, ..StepWords::default() }.into()))
    }
}

impl ChartOfSpans<'_> {
    /// Returns the state that a name means. Of several, that is the first which a step uses.
    pub(super) fn find_state(&self, name: &str) -> Option<NameId> {
        let found = self.source.find_states(name);
        let is_used =
            |id: &&NameId| self.with_spans.iter().any(|step| self.usage_in(*step, **id).is_some());
        found.iter().filter(|_| found.len() > 1).find(is_used).or(found.first()).copied()
    }

    /// Says what a function does with a state, itself or through functions that have no span.
    pub(super) fn usage_in(&self, start: usize, state: NameId) -> Option<String> {
        let fields = &self.program.model.outlines.fields;
        let mut uses: Vec<(bool, &str)> = Vec::new();
        for function in
            self.reach(start, MAX_CALLS, |it| !self.with_spans.contains(&it)).into_keys()
        {
            for (index, step) in self.program.outline(function).steps.iter().enumerate() {
                match step.kind {
                    _ if step.context.is_logging => {}
                    StepKind::Build(id) if id == state => uses.push((true, "builds")),
                    StepKind::Field { id, .. } if id == state => {
                        let moves = self.program.transfer(function, index) != Transfer::Unknown;
                        uses.extend(self.program.field_use(function, index).map(|it| (moves, it)));
                    }
                    StepKind::Field { id, .. }
                        if fields.get(&id).is_some_and(|it| it.owner == state) =>
                    {
                        uses.push((false, "uses"));
                    }
                    _ => {}
                }
            }
        }

        // Of a collection, what moves values says more than a look at them.
        let moves =
            uses.iter().any(|(moves, _)| *moves) || !uses.is_empty() && self.is_collection(state);
        let mut methods = Vec::new();
        for (_, method) in uses.into_iter().filter(|(own, _)| *own == moves) {
            if !methods.contains(&method) {
                methods.push(method);
            }
        }
        match methods.len() {
            0 => None,
            1..=MAX_METHODS => Some(methods.join(", ")),
            _ => Some(format!("{}, …", methods[..MAX_METHODS].join(", "))),
        }
    }

    /// Whether any function puts values into a field.
    fn is_collection(&self, field: NameId) -> bool {
        (0..).zip(&self.program.model.outlines.functions).any(|(function, outline)| {
            (0..).zip(&outline.steps).any(|(index, step)| {
                matches!(step.kind, StepKind::Field { id, .. } if id == field)
                    && self.program.transfer(function, index) == Transfer::In
            })
        })
    }
}
