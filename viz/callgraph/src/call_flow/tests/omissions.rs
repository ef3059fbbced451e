//! A chart has a shown step wherever a reader would expect it, and no path that the source lacks.

use super::call_sites::{drawn, steps};
use super::*;

fn titles(source: &str, keys: &str) -> Vec<String> {
    drawn(source, keys).unwrap().nodes().skip(1).map(|(_, node)| node.title.clone()).collect()
}

#[test]
fn a_shown_variant_is_drawn_in_each_function_that_returns_it() {
    let source =
        "enum Sky { Clear, Fog } fn commit() -> Sky { if night { return Sky::Fog; } gauge() }
        fn gauge() -> Sky { if dry { Sky::Clear } else { Sky::Fog } }";
    assert_eq!(
        titles(source, "show = ['Clear', 'Fog']"),
        ["Sky::Fog", "gauge", "Sky::Clear", "Sky::Fog"]
    );
}

#[test]
fn a_drawn_function_does_not_seem_to_skip_a_step_in_its_helper() {
    let source = "fn commit() { fast(); slow(); } fn fast() { write(); flush(); }
        fn slow() { write(); harden(); } fn harden() { flush() }";
    let expected = ["fast", "write", "flush", "slow", "write", "harden", "flush"];
    assert_eq!(titles(source, "show = ['fast', 'slow', 'write', 'flush']"), expected);
}

#[test]
fn equally_near_calls_into_another_crate_are_all_drawn() {
    let source = "use std::fs::File; fn commit(f: File) { log(&f); index(&f); }
        fn log(f: &File) { f.sync_all(); } fn index(f: &File) { f.sync_all(); }";
    assert_eq!(
        titles(source, "show = 'sync_all'"),
        ["log", "File::sync_all", "index", "File::sync_all"]
    );
}

#[test]
fn a_namesake_that_a_drawn_function_calls_is_named_in_the_legend() {
    let source = "struct A; impl A { fn seal(&self) { write() } } struct B; impl B { fn seal(&self) { swap() } }
        fn commit(a: A) { outer(); a.seal(); } fn outer() { inner() } fn inner() { flush(); B.seal(); }";
    let graph = drawn(source, "show = ['seal', 'flush']").unwrap();
    assert_eq!(graph.annotations.legend, ["not drawn: seal also fits B::seal"]);
}

#[test]
fn a_pick_keeps_the_namesake_that_its_callee_delegates_to() {
    let source = "struct Outer(Inner); impl Outer { fn spill(&self) { self.0.spill() } }
        struct Inner; impl Inner { fn spill(&self) { write() } } fn commit(outer: Outer) { outer.spill() }";
    assert_eq!(
        titles(source, "show = ['commit > spill', 'write']"),
        ["Outer::spill", "Inner::spill", "write"]
    );
}

#[test]
fn a_helper_that_runs_a_closure_is_no_wrapper() {
    let source =
        "fn commit() { with(|| write()) } fn with(job: impl FnOnce()) { job(); with_cleanup(); }
        fn with_cleanup() { flush(); swap(); }";
    assert_eq!(titles(source, ""), ["with", "write", "with_cleanup", "flush", "swap"]);
}

#[test]
fn default_of_another_type_leads_to_no_implementation() {
    let source = "struct Shelf; impl Default for Shelf { fn default() -> Shelf { write(); Shelf } }
        fn commit() -> other::Tag { Default::default() }";
    let error = drawn(source, "show = 'write'").unwrap_err();
    assert!(matches!(error, CallFlowError::NotReached { .. }), "{error}");
}

#[test]
fn a_comment_on_an_undrawn_call_is_not_given_to_its_branch() {
    let note = |condition: &str| {
        let source = format!(
            "fn mail() {{\n// About it.\nif {condition} {{\nbounce();\n}}\n}}\nfn verify() -> Result<(), u8> {{ Ok(()) }} fn bounce() {{}}"
        );
        let options = CallFlowOptions { show: vec!["bounce".to_owned()], ..options("mail", "") };
        node(&model(&source).call_flow(&options).unwrap().graph, "bounce").note.clone()
    };
    assert_eq!(note("let Err(_) = verify()"), None);
    assert_eq!(note("is_late").as_deref(), Some("About it."));
}

#[test]
fn a_draft_spends_no_node_on_the_setters_of_a_builder() {
    let source = "struct Memo(u8); impl Memo { fn with_code(mut self, code: u8) -> Memo { self.0 = code; self } }
        fn commit(memo: Memo) { memo.with_code(1); flush(); }";
    assert_eq!(steps(&drawn(source, "").unwrap()), ["flush"]);
}
