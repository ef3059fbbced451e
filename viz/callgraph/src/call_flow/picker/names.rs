//! Names a call site for a recipe, as `caller > callee #2`.

use raftlens_graph::internal::{CALLS, is_path_named};

use super::picks::Picked;
use super::{CallSite, Presence, SourceOutline};
use crate::aliases::INHERENT;
use crate::call_flow::labels;
use crate::call_flow::names::Pattern;
use crate::call_flow::program::ProgramNode;
use crate::call_flow::site_names::call_ranks;

impl SourceOutline<'_> {
    /// Returns the entry that means a site in a chart that has `picked`.
    pub(super) fn entry(&self, picked: &Picked, site: &CallSite) -> String {
        let callee = self.node_name(&site.callee);
        let Some(caller) = site.caller.as_ref().filter(|_| !picked.is_stated(site)) else {
            return callee;
        };

        // An implementation stands below its trait's method if that has a node.
        let method = self.method_above(site);
        if let Some(method) = &method
            && picked.presence(&site.with_callee(method)) == Some(Presence::Drawn)
        {
            return format!("{}{CALLS}{callee}", self.node_name(method));
        }

        let counted = method.map_or_else(|| callee.clone(), |method| self.node_name(&method));
        let ordinal = self.ordinal(caller, site, &counted).map(|ordinal| format!(" #{ordinal}"));
        format!("{}{CALLS}{callee}{}", self.node_name(caller), ordinal.unwrap_or_default())
    }

    /// Returns the trait's method that stands for all callees of a call, if the site is one of those.
    fn method_above(&self, site: &CallSite) -> Option<ProgramNode> {
        let caller =
            site.caller.as_ref().filter(|_| matches!(site.callee, ProgramNode::Function(_)))?;

        // The chart also joins the few implementations of a wrapper.
        for program in [&self.all, &self.program] {
            let edges = program.all_edges(caller);
            let mut methods = edges.iter().filter(|edge| matches!(edge.to, ProgramNode::Method(_)));
            if let Some(edge) =
                methods.find(|it| CallSite::new(program, caller, it).step == site.step)
            {
                return Some(edge.to.clone());
            }
        }
        None
    }

    /// Returns the number of a call among those that `name` means in its caller; none if it is the only one.
    fn ordinal(&self, caller: &ProgramNode, site: &CallSite, name: &str) -> Option<usize> {
        let rank = self.all.ranks(caller.body()?.0)[site.step?];
        let ranks = call_ranks(&self.all, caller, &Pattern::new(self.all.model, name));
        (ranks.len() > 1 && ranks.contains(&rank)).then(|| ranks.range(..=rank).count())
    }

    pub(super) fn node_name(&self, node: &ProgramNode) -> String {
        let Some(function) = node.function() else { return self.all.label(node) };
        let mut names = self.function_names.borrow_mut();
        names.entry(function).or_insert_with(|| self.function_name(function)).clone()
    }

    /// Returns the shortest name of a function that means no other.
    fn function_name(&self, function: usize) -> String {
        let (model, node) = (self.all.model, ProgramNode::Function(function));
        let (functions, own) = (&model.graph.functions, &model.graph.functions[function]);
        let namesakes = self.all.relevance.named(own.short_name());
        if namesakes.len() == 1 {
            return own.typed_name();
        }

        let is_distinct = |name: &&String| {
            let mut others = namesakes.iter().filter(|other| **other != function);
            !others.any(|other| is_path_named(&functions[*other].name, name))
                && model.find_functions(name) == [function]
        };
        let mut candidates =
            labels::candidates(&self.all, &node, None, own.typed_name(), own.line, None);

        // The last one has a line number, which any edit above the function changes.
        candidates.insert(candidates.len() - 1, format!("{} ({INHERENT})", own.typed_name()));
        candidates.iter().find(is_distinct).unwrap_or(&candidates[0]).clone()
    }
}
