//! Finds the words for a chart of spans. It adds no call: every question is about two recorded spans.
//!
//! | question | where |
//! |---|---|
//! | which function makes this span? | `places.rs` |
//! | which one can have made it, if it has no line? | `callsites.rs` |
//! | what lies between a span and its child? | `routes.rs` |
//! | under which condition is a place in a function reached? | `conditions.rs` |
//! | where is a recorded branch decided? | `branches.rs` |
//! | through which queue does a hand-off go? | `queues.rs` |
//! | which step uses this field or record? | `states.rs` |
//! | does a step have the code that an author quotes? | `quotes.rs` |

mod branches;
mod callsites;
mod conditions;
pub(super) mod places;
mod queues;
mod quotes;
mod routes;
mod states;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use raftlens_graph::SpanSource;
use raftlens_graph::internal::{Passage, Placement, Reader, SpanSite, Words};
use raftlens_render::internal::{CallWords, State, StepWords};
use raftlens_source::internal::outline::StepKind;

use super::comments::{SourceText, first_sentence, repeats_name};
use super::program::Program;
use super::{CallFlowOptions, Notes, SourceModel};
use places::{Place, Places};

/// Most characters of a short note: four lines. A longer first sentence is rarely a summary.
const MAX_NOTE_CHARS: usize = 160;

/// A source, with an author's choice of notes and labels.
struct SourceOfSpans {
    model: Arc<SourceModel>,
    options: CallFlowOptions,
}

impl From<SourceModel> for SpanSource {
    fn from(model: SourceModel) -> SpanSource {
        Arc::new(model).span_source(&CallFlowOptions::default())
    }
}

impl SourceModel {
    /// Returns it as the source of a chart of spans. Of `options`, only the amount of notes and the labels of conditions count.
    pub fn span_source(self: Arc<Self>, options: &CallFlowOptions) -> SpanSource {
        let (notes, conditions) = (options.notes, options.conditions.clone());
        let options = CallFlowOptions { notes, conditions, ..CallFlowOptions::default() };
        SpanSource(Arc::new(SourceOfSpans { model: self, options }))
    }
}

impl SourceOfSpans {
    fn text(&self, file: &str) -> SourceText<'_> {
        SourceText::new(self.model.outlines.texts.get(file).map_or("", String::as_str))
    }

    /// Returns the doc comment of the item on a line, unless it only repeats its name.
    fn note(&self, file: &str, line: u32, name: &str) -> Option<String> {
        let comment = self.text(file).doc_comment(line)?;
        let note = match self.options.notes {
            Notes::Off => return None,
            Notes::Short => {
                // The first item of a list would read as the only one.
                let prose = comment.text.get(..comment.list_start.unwrap_or(comment.text.len()))?;
                Some(first_sentence(prose)).filter(|it| it.chars().count() <= MAX_NOTE_CHARS)?
            }
            Notes::Full => &comment.text,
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

        // A function that begins with the span of a foreign one is its wrapper.
        let first_macro = self.model.outlines.functions[place.host].macro_calls.first();
        let is_wrapper = function.is_some()
            && first_macro
                .is_some_and(|it| (it.line, it.block, it.next_step) == (place.line, 0, 0));
        let declared = declared.or(is_wrapper.then_some(host));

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

impl Words for SourceOfSpans {
    fn place(&self, sites: &[&SpanSite]) -> Vec<Placement> {
        let places = Places::new(&self.model).find_all(sites);

        let words = |(site, place): (&&SpanSite, Result<Place, Placement>)| match place {
            _ if site.is_event => self.event_words(&site.name).unwrap_or_default(),
            Ok(place) => Placement::Found(self.step_words(site, place).into()),
            Err(reason) => reason,
        };
        sites.iter().zip(places).map(words).collect()
    }

    fn reader<'a>(&'a self, sites: &[Option<&'a SpanSite>]) -> Box<dyn Reader + 'a> {
        let hidden = SpanSite::default();
        let sites = Vec::from_iter(sites.iter().map(|site| site.unwrap_or(&hidden)));
        let places = Places::new(&self.model).find_all(&sites);

        // A helper that makes the span of its only caller is no step on the way there.
        let callers = callers(&self.model);
        let places = Vec::from_iter(places.into_iter().map(|place| match place.ok()? {
            place @ Place { function: Some(host), .. } if callers[place.host] == [host] => {
                Some(Place { host, is_whole: true, ..place })
            }
            place => Some(place),
        }));

        let whole = places.iter().flatten().filter(|place| place.is_whole);
        let program = Program::new(&self.model, &self.options);
        Box::new(ChartOfSpans {
            source: self,
            switches: conditions::switches(&program),
            program,
            with_spans: whole.map(|place| place.host).collect(),
            callers,
            places,
            used_labels: RefCell::default(),
        })
    }
}

/// The source, as one chart sees it.
struct ChartOfSpans<'a> {
    source: &'a SourceOfSpans,
    program: Program<'a>,
    /// By site.
    places: Vec<Option<Place>>,
    /// The functions that are steps. A span below one of them is no child of its caller.
    with_spans: HashSet<usize>,
    /// By function.
    callers: Vec<Vec<usize>>,
    /// The names of the functions that only a build for tests or simulations varies.
    switches: HashSet<&'a str>,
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

impl ChartOfSpans<'_> {
    /// Whether the code of a span awaits or receives anything, and calls no function value that could
    /// be its child.
    fn may_wait(&self, place: Place) -> bool {
        let functions = self.reach(place.host, usize::MAX, |it| !self.with_spans.contains(&it));
        let outlines = || functions.keys().map(|function| self.program.outline(*function));

        let mut steps = outlines().flat_map(|outline| &outline.steps);
        outlines().any(|outline| outline.awaits || outline.has_receiver)
            && !steps.any(|step| matches!(step.kind, StepKind::Invoke | StepKind::InvokeParameter))
    }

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
            if level.is_empty() {
                break;
            }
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

impl Reader for ChartOfSpans<'_> {
    fn call(&self, caller: usize, callee: usize, passage: Passage<'_>) -> CallWords {
        if let Passage::Queue(name) = passage {
            return CallWords { queue: self.recorded_queue(name), ..CallWords::default() };
        }
        let (Some(from), Some(to)) = (self.places[caller], self.places[callee]) else {
            return CallWords::default();
        };

        // A plain call does not lead to another task, so that took another way.
        let distances = self.distances_to(to);
        if let Some(route) = self.route(from, to, &distances)
            && (route.is_deferred || passage == Passage::Nested)
        {
            return self.route_words(from, to, &route);
        }

        // A sender that waits for the reply encloses its child, although it has no call that leads there.
        if passage == Passage::HandOff || !distances.contains_key(&from.host) && self.may_wait(from)
        {
            return CallWords {
                queue: self.only_queue(from, to, &distances),
                ..CallWords::default()
            };
        }
        CallWords::default()
    }

    fn branch_position(&self, caller: usize, title: &str) -> Vec<usize> {
        self.decision_position(caller, title).unwrap_or_default()
    }

    fn state(&self, name: &str) -> Option<State> {
        Some(self.source.state(self.find_state(name)?))
    }

    fn usage(&self, name: &str, site: usize) -> Option<String> {
        let place = self.places[site].filter(|place| place.is_whole)?;
        self.usage_in(place.host, self.find_state(name)?)
    }

    fn has_code(&self, site: usize, code: &str) -> bool {
        self.places[site].is_some_and(|place| self.has_quote(place.host, code))
    }

    fn unused_labels(&self) -> Vec<String> {
        let used = self.used_labels.borrow();
        self.source.options.conditions.keys().filter(|it| !used.contains(*it)).cloned().collect()
    }
}
