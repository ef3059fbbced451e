//! Finds the words for a chart of spans. It adds no call: every question is about two recorded spans.
//!
//! | question | where |
//! |---|---|
//! | which function makes this span? | `places.rs` |
//! | what lies between a span and its child, and under which condition? | `routes.rs` |
//! | through which queue does a hand-off go? | `queues.rs` |
//! | which step uses this field or record? | `states.rs` |

pub(super) mod places;
mod queues;
mod routes;
mod states;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use raftlens_source::outline::StepKind;

use super::comments::{SourceText, first_sentence, repeats_name};
use super::program::Program;
use super::{CallFlowOptions, Notes, SourceModel};
use crate::graph::span_source::{
    CallWords, Placement, Reader, SpanSite, SpanSource, State, StepWords, Words,
};
use places::{Place, Places};

/// Most characters of a short note: four lines. A longer first sentence is rarely a summary.
const MAX_NOTE_CHARS: usize = 160;

/// A source, with an author's choice of notes and labels.
struct Source {
    model: Arc<SourceModel>,
    options: CallFlowOptions,
}

impl From<SourceModel> for SpanSource {
    fn from(model: SourceModel) -> SpanSource {
        SpanSource::new(Arc::new(model), &CallFlowOptions::default())
    }
}

impl SpanSource {
    /// Of `options`, only the amount of notes and the labels of conditions count.
    #[doc(hidden)]
    pub fn new(model: Arc<SourceModel>, options: &CallFlowOptions) -> SpanSource {
        let (notes, conditions) = (options.notes, options.conditions.clone());
        let options = CallFlowOptions { notes, conditions, ..CallFlowOptions::default() };
        SpanSource(Arc::new(Source { model, options }))
    }
}

impl Source {
    fn text(&self, file: &str) -> SourceText<'_> {
        SourceText::new(self.model.outlines.texts.get(file).map_or("", String::as_str))
    }

    /// Returns the doc comment of the item on a line, unless it only repeats its name.
    fn note(&self, file: &str, line: u32, name: &str) -> Option<String> {
        let comment = self.text(file).doc_comment(line)?;
        let note = match self.options.notes {
            Notes::Off => return None,
            Notes::Short => {
                Some(first_sentence(&comment)).filter(|it| it.chars().count() <= MAX_NOTE_CHARS)?
            }
            Notes::Full => &comment,
        };
        (!repeats_name(note, name)).then(|| note.to_owned())
    }

    fn step_words(&self, site: &SpanSite, place: Place) -> StepWords {
        let host = &self.model.graph.functions[place.host];
        let function = match place.is_whole {
            true => Some(host.name.as_str()),
            false => places::stated_function(site),
        };

        // A span within a function belongs to the type of that.
        let owner = function.unwrap_or(&host.name).rsplit("::").nth(1);
        let declared = place.function.map(|function| &self.model.graph.functions[function]);
        let input =
            self.model.outlines.functions[place.host].first_input.filter(|_| place.is_whole);
        StepWords {
            input: input.map(|id| self.model.graph.names[id].name.clone()),
            function: function.filter(|_| !place.has_variable_name).map(str::to_owned),
            owner: owner.map(str::to_owned),
            module: host.module.clone(),
            note: declared.and_then(|own| self.note(&own.file, own.line, &own.name)),
            fields: Vec::new(),
            file: Some(host.file.to_string()),
            line: Some(place.line),
        }
    }
}

impl Words for Source {
    fn place(&self, sites: &[&SpanSite]) -> Vec<Placement> {
        let places = Places::new(&self.model).find_all(sites);

        let words = |(site, place): (&&SpanSite, Result<Place, Placement>)| match place {
            Ok(place) => Placement::Found(self.step_words(site, place).into()),
            Err(reason) if site.is_event => self.record_words(&site.name).unwrap_or(reason),
            Err(reason) => reason,
        };
        sites.iter().zip(places).map(words).collect()
    }

    fn reader<'a>(&'a self, sites: &[Option<&'a SpanSite>]) -> Box<dyn Reader + 'a> {
        let hidden = SpanSite::default();
        let sites = Vec::from_iter(sites.iter().map(|site| site.unwrap_or(&hidden)));
        let places = Places::new(&self.model).find_all(&sites);

        let places = Vec::from_iter(places.into_iter().map(Result::ok));
        let whole = places.iter().flatten().filter(|place| place.is_whole);
        Box::new(Chart {
            source: self,
            program: Program::new(&self.model, &self.options),
            with_spans: whole.map(|place| place.host).collect(),
            callers: callers(&self.model),
            places,
            used_labels: RefCell::default(),
        })
    }
}

/// The source, as one chart sees it.
struct Chart<'a> {
    source: &'a Source,
    program: Program<'a>,
    /// By site.
    places: Vec<Option<Place>>,
    /// The functions that are steps. A span below one of them is no child of its caller.
    with_spans: HashSet<usize>,
    /// By function.
    callers: Vec<Vec<usize>>,
    used_labels: RefCell<BTreeSet<String>>,
}

/// Returns the distinct callers of each function.
fn callers(model: &SourceModel) -> Vec<Vec<usize>> {
    let mut callers = vec![Vec::new(); model.graph.functions.len()];
    for (from, outline) in model.outlines.functions.iter().enumerate() {
        for step in &outline.steps {
            if let StepKind::Call { to, .. } = step.kind
                && callers[to].last() != Some(&from)
            {
                callers[to].push(from);
            }
        }
    }
    callers
}

impl Chart<'_> {
    /// Returns `start` and the functions within `depth` calls of it that `may_enter` accepts, each with its
    /// distance.
    fn reach(
        &self,
        start: usize,
        depth: usize,
        may_enter: impl Fn(usize) -> bool,
    ) -> BTreeMap<usize, usize> {
        let mut distances = BTreeMap::from([(start, 0)]);
        let mut level = vec![start];

        for distance in 1..=depth {
            let outlines =
                std::mem::take(&mut level).into_iter().map(|it| self.program.outline(it));
            for step in outlines.flat_map(|outline| &outline.steps) {
                let StepKind::Call { to, is_by_name: false, .. } = step.kind else { continue };
                if may_enter(to) && !distances.contains_key(&to) {
                    distances.insert(to, distance);
                    level.push(to);
                }
            }
        }
        distances
    }
}

impl Reader for Chart<'_> {
    fn call(&self, caller: usize, callee: usize, is_hand_off: bool) -> CallWords {
        let (Some(from), Some(to)) = (self.places[caller], self.places[callee]) else {
            return CallWords::default();
        };

        // A plain call does not lead to another task, so that took another way.
        let distances = self.distances_to(to);
        match self.route(from, to, &distances) {
            Some(route) if route.is_deferred || !is_hand_off => self.route_words(from, &route),
            _ if is_hand_off => {
                CallWords { queue: self.queue(from, to, &distances), ..CallWords::default() }
            }
            _ => CallWords::default(),
        }
    }

    fn state(&self, name: &str) -> Option<State> {
        Some(self.source.state(self.find_state(name)?))
    }

    fn usage(&self, name: &str, site: usize) -> Option<String> {
        let place = self.places[site].filter(|place| place.is_whole)?;
        self.usage_in(place.host, self.find_state(name)?)
    }

    fn unused_labels(&self) -> Vec<String> {
        let used = self.used_labels.borrow();
        self.source.options.conditions.keys().filter(|it| !used.contains(*it)).cloned().collect()
    }
}
