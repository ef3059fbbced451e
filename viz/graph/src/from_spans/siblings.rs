//! Finds the sibling contexts that differ only in their names, and so are one node.
//!
//! | siblings | example |
//! |---|---|
//! | whose names differ only in a number | `Worker 1` to `Worker 8`, or the frames of a video |
//! | with the same callees | the tests of a suite, or some actors |
//! | short leaves that each call of a root has, and that a longer root has too | the middleware of a route |
//! | that one name with `…` in `show` matches | `test_…` |

use std::collections::{BTreeMap, BTreeSet};

use super::contexts::{ContextId, ContextTree};
use super::names;
use crate::span_source::Placement;

/// The least number of equal siblings. Fewer take little room, and their names say more than a pattern.
const MIN_SIBLINGS: usize = 4;
/// A middleware has less than 1/N of the time of its route, and so is no stage.
const MIDDLEWARE_DIVISOR: u128 = 10;

/// The name of the node of several operations.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct GroupName {
    /// A name with `…` that matches them all.
    pub(super) pattern: String,
    /// The pattern, unless that would match other siblings too.
    pub(super) title: String,
}

impl GroupName {
    fn of_pattern(pattern: String) -> GroupName {
        GroupName { title: pattern.clone(), pattern }
    }
}

/// Why some siblings are equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Likeness<'a> {
    Numbered(String),
    Callees(BTreeSet<String>),
    Middleware,
    Shown(&'a str),
}

/// The search for equal siblings.
pub(super) struct Siblings<'a> {
    pub(super) tree: &'a ContextTree,
    /// The names of the steps to show.
    pub(super) show: &'a [String],
    /// By context: whether it may be drawn, and whether an author has asked for it by its own name.
    pub(super) is_shown: &'a [bool],
    pub(super) is_named: &'a [bool],
}

impl Siblings<'_> {
    /// Returns, for each context, the name of the node that it shares with other operations.
    pub(super) fn find(&self) -> Vec<Option<GroupName>> {
        let contexts = &self.tree.contexts;
        let mut callees = vec![Vec::new(); contexts.len()];
        for (id, context) in contexts.iter().enumerate().filter(|(id, _)| self.is_shown[*id]) {
            context.caller.inspect(|caller| callees[*caller].push(id));
        }

        // For each operation, the longest root that calls it.
        let mut roots = Vec::from_iter((0..contexts.len()).filter(|id| self.tree.is_root(*id)));
        roots.sort_by_key(|id| self.tree.total_time_ns(*id));
        let mut longest_callers = vec![0; self.tree.operations().len()];
        for root in roots {
            callees[root].iter().for_each(|id| longest_callers[contexts[*id].operation] = root);
        }

        // Callers come first, so that a callee finds the equal sibling above it.
        let mut groups = vec![None; contexts.len()];
        let mut member_above: Vec<Option<ContextId>> = vec![None; contexts.len()];
        for (caller, siblings) in callees.iter().enumerate() {
            let mut alike: BTreeMap<_, Vec<ContextId>> = BTreeMap::new();
            for id in siblings.iter().copied() {
                member_above[id] = member_above[caller];
                if let Some(pattern) = member_above[id].and_then(|it| self.relative_name(it, id)) {
                    groups[id] = Some(GroupName::of_pattern(pattern));
                } else if let Some(likeness) = self.likeness(id, &callees[id], &longest_callers) {
                    // One node has one frame, and one kind of edge.
                    let (operation, arrivals) = (self.tree.operation(id), &contexts[id].arrivals);
                    let owner = (&operation.service, &operation.module, &operation.node.owner);
                    let edge =
                        (contexts[id].is_link, arrivals.hand_offs > 0, arrivals.inferred > 0);
                    alike.entry((likeness, owner, edge)).or_default().push(id);
                }
            }

            for ((likeness, ..), members) in alike {
                let name = match likeness {
                    Likeness::Shown(name) if members.len() > 1 => {
                        GroupName::of_pattern(name.to_owned())
                    }
                    Likeness::Numbered(pattern) if members.len() >= MIN_SIBLINGS => {
                        GroupName::of_pattern(pattern)
                    }
                    _ if members.len() >= MIN_SIBLINGS => self.name_of(&members, siblings),
                    _ => continue,
                };
                for id in members {
                    (groups[id], member_above[id]) = (Some(name.clone()), Some(id));
                }
            }
        }
        groups
    }

    fn name(&self, id: ContextId) -> &str {
        &self.tree.operation(id).node.identity
    }

    /// Writes `…::prepare` for a step `test_a::prepare` below the step `test_a`, and `pull …` for `pull 3` below
    /// `Worker 3`.
    fn relative_name(&self, outer: ContextId, id: ContextId) -> Option<String> {
        if let (Some((_, outer)), Some((pattern, own))) =
            (numbered(self.name(outer)), numbered(self.name(id)))
            && outer == own
        {
            return (!self.is_named[id]).then_some(pattern);
        }

        let rest = self.name(id).strip_prefix(self.name(outer))?;
        let is_separated = rest.starts_with(|it: char| !it.is_alphanumeric() && it != '_');
        (is_separated && !self.is_named[id]).then(|| format!("…{rest}"))
    }

    fn likeness(
        &self,
        id: ContextId,
        callees: &[ContextId],
        longest_callers: &[ContextId],
    ) -> Option<Likeness<'_>> {
        let (context, operation) = (&self.tree.contexts[id], self.tree.operation(id));
        if self.is_named[id] || operation.outer.is_some() || context.queue.is_some() {
            return None;
        }

        // The notes and conditions of a source are those of one function.
        if matches!(operation.placement, Placement::Found(_)) {
            return None;
        }
        let shown = self
            .show
            .iter()
            .filter(|it| it.contains('…') && names::means(self.tree, context.operation, it));
        if let Some(name) = shown.max_by_key(|name| name.len()) {
            return Some(Likeness::Shown(name));
        }

        // The name of a route or a query is all that it says.
        if operation.is_request || operation.is_client {
            return None;
        }
        if let Some((pattern, _)) = numbered(self.name(id)) {
            return Some(Likeness::Numbered(pattern));
        }
        if callees.len() > 1 {
            let name = |it: &ContextId| {
                self.relative_name(id, *it).unwrap_or_else(|| self.name(*it).to_owned())
            };
            return Some(Likeness::Callees(callees.iter().map(name).collect()));
        }

        let route = context.caller.filter(|caller| self.tree.is_root(*caller))?;
        let figures = &self.tree.contexts[route].figures;
        let is_middleware = callees.is_empty()
            && longest_callers[context.operation] != route
            && context.arrivals.callers == figures.calls
            && context.figures.open_ns * MIDDLEWARE_DIVISOR < figures.open_ns
            && context.figures.failures == 0;
        is_middleware.then_some(Likeness::Middleware)
    }

    /// Names some siblings by the words with which they begin, or else by the first of them.
    fn name_of(&self, members: &[ContextId], siblings: &[ContextId]) -> GroupName {
        let start =
            names::common_start(members.iter().map(|id| self.name(*id))).unwrap_or_default();
        let matching = siblings.iter().filter(|id| self.name(**id).starts_with(start));

        let mut name = GroupName::of_pattern(format!("{start}…"));
        if start.is_empty() || matching.count() > members.len() {
            let first = names::titles(&[self.tree.operation(members[0])]).concat();
            name.title = format!("{first} and {} others", members.len() - 1);
        }
        name
    }
}

/// Returns a name with `…` in place of its only number, and that number. An identifier such as `pass_2` has none.
fn numbered(name: &str) -> Option<(String, &str)> {
    let is_number = |word: &&str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_digit());
    let mut numbers = name.split(|it: char| !it.is_alphanumeric() && it != '_').filter(is_number);
    let number = numbers.next().filter(|number| number.len() < name.len())?;
    let start = number.as_ptr().addr() - name.as_ptr().addr();
    let pattern = format!("{}…{}", &name[..start], &name[start + number.len()..]);
    numbers.next().is_none().then_some((pattern, number))
}
