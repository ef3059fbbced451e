//! Related spans decide whether a single timestamp is a start or an end.

use raftlens_formats::ReadOptions;
use raftlens_formats::internal::format::read_with_notices;

use super::custom_formats::outline;

const END_NOTICE: &str = "`timestamp`, read as the end";

/// Lines of one trace, each by its name, its milliseconds and its other fields.
fn log(lines: &[(&str, u64, &str)]) -> String {
    let line = |(name, time_ms, fields): &(&str, u64, &str)| {
        let ids = format!(r#""trace_id":"a","span_id":"{name}","name":"{name}""#);
        format!("{{{ids},\"timestamp\":\"2026-09-21T14:13:20.{time_ms:03}Z\",{fields}}}\n")
    };
    lines.iter().map(line).collect()
}

fn notice_text(text: &str) -> String {
    let notices = read_with_notices(text.as_bytes(), ReadOptions::default()).1;
    notices.iter().map(ToString::to_string).collect()
}

#[test]
fn a_timestamp_before_that_of_the_parent_is_an_end() {
    for (pay, buy) in [
        (r#""parent_id":"buy","duration_ms":50"#, r#""duration_ms":90"#),
        (r#""parent_id":"buy","duration":50000"#, r#""duration":90000"#),
    ] {
        let text = log(&[("pay", 170, pay), ("buy", 190, buy)]);
        assert_eq!(outline(&text), ["/pay 20+50 <buy", "/buy 0+90"], "{text}");
        assert!(notice_text(&text).contains(END_NOTICE), "{text}");
    }
}

#[test]
fn a_timestamp_after_that_of_the_parent_is_a_start() {
    let pay = r#""parent_id":"buy","duration_ms":50"#;
    let text = log(&[("pay", 120, pay), ("buy", 100, r#""duration_ms":90"#)]);
    assert_eq!(outline(&text), ["/pay 20+50 <buy", "/buy 0+90"]);
    assert!(!notice_text(&text).contains(END_NOTICE));
}

#[test]
fn clock_skew_does_not_turn_starts_into_ends() {
    let pay = r#""service":"bank","parent_id":"buy","duration_ms":50"#;
    let text = log(&[("pay", 97, pay), ("buy", 100, r#""service":"shop","duration_ms":90"#)]);
    assert_eq!(outline(&text), ["bank/pay 0+50 <buy", "shop/buy 3+90"]);
}

#[test]
fn parentless_steps_are_sequential_with_starts_or_ends() {
    let steps = |[plan, search, answer]: [u64; 3]| {
        log(&[
            ("plan", plan, r#""duration_ms":20"#),
            ("search", search, r#""duration_ms":300"#),
            ("answer", answer, r#""duration_ms":80"#),
        ])
    };
    let (starts, ends) = (steps([100, 120, 420]), steps([120, 420, 500]));
    for text in [&starts, &ends] {
        assert_eq!(outline(text), ["/plan 0+20", "/search 20+300", "/answer 320+80"], "{text}");
    }
    assert!(notice_text(&ends).contains(END_NOTICE) && !notice_text(&starts).contains(END_NOTICE));
}
