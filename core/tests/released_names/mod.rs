//! Programs written against a released `raftlens-core` still compile. A renamed item keeps a
//! deprecated alias.

#![allow(deprecated, reason = "released names may be deprecated")]

#[rustfmt::skip]
#[allow(unused, unused_qualifications, clippy::all, reason = "generated, and only compiled")]
mod api;

#[test]
fn scripts_run_under_the_old_module_name() {
    let played = raftlens_core::sim::play::play("world\nelect n1\n", &[]).expect("a valid script");
    assert!(played.violations.is_empty() && played.world.is_some());
}
