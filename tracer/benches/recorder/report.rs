//! Prints what was measured: a row for each budget, then the other ways to record.

use raftlens_test_support::rounds::spread;

use crate::measure::{Measured, Setting};
use crate::variants::Variant;

pub(crate) fn print(measured: &Measured, as_json: bool) {
    for setting in Setting::ALL {
        for peer in [Variant::OpenTelemetry, Variant::Fastrace, Variant::Floor] {
            row(measured, Variant::Recorder, peer, setting, as_json);
        }
        let others = [
            Variant::Tracing,
            Variant::BesideInfo,
            Variant::BesideWarn,
            Variant::Tee,
            Variant::Layer,
            Variant::Calls,
        ];
        for ours in others {
            row(measured, ours, Variant::OpenTelemetry, setting, as_json);
        }
    }
    row(measured, Variant::Recorder, Variant::OpenTelemetry, Setting::POLLS, as_json);
}

fn row(measured: &Measured, ours: Variant, peer: Variant, setting: Setting, as_json: bool) {
    let (our_ns, peer_ns) = (measured.net(ours, setting), measured.net(peer, setting));
    // Take the ratio within each round, where both sides had the same machine noise.
    let ratios: Vec<f64> = our_ns.iter().zip(&peer_ns).map(|(ours, peer)| ours / peer).collect();
    let (low, ratio, high) = spread(&ratios);
    let ((_, ours_ns, _), (_, theirs_ns, _)) = (spread(&our_ns), spread(&peer_ns));
    let Setting { threads, cold, polls } = setting;
    let work = if polls { "a further poll" } else { "3 fields" };
    let cache = if cold { "cold" } else { "warm" };
    let case = format!("{}, {work}, {threads} threads, {cache}", ours.name());
    let (peer_name, runs) = (peer.name(), measured.rounds());
    if as_json {
        println!(
            r#"{{"bench":"recorder","case":"{case}","ours":{ours_ns:.1},"peer":{theirs_ns:.1},"peer_name":"{peer_name}","ratio":{ratio:.4},"low":{low:.4},"high":{high:.4},"unit":"ns/span","runs":{runs}}}"#
        );
    } else {
        println!(
            "{case:<48} {ours_ns:>7.1} ns/span, {peer_name} {theirs_ns:>7.1}, ratio {ratio:.3} ({low:.3} to {high:.3})"
        );
    }
}
