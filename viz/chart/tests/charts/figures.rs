//! The chart of a program has the times and counts that the program made.

use std::future::pending;
use std::time::Duration;

use raftlens_chart::chart;
use tracing::{Instrument as _, debug_span, info_span};

use crate::child::{number_after, run};

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap()
}

#[test]
fn a_call_that_still_waits_has_its_time_among_many_that_ended() {
    let outcome = run(|| {
        let runtime = runtime();
        let _chart = chart("flow.dot");
        let checkout = |is_stuck| {
            let lock = async move {
                if is_stuck {
                    pending().await
                }
            };
            async { lock.instrument(info_span!("lock")).await }.instrument(info_span!("checkout"))
        };

        runtime.block_on(async {
            for number in 0..100 {
                tokio::spawn(checkout(number == 7));
            }
            tokio::task::yield_now().await;
            tokio::time::sleep(Duration::from_millis(400)).await;
        });
    });

    let dot = outcome.read("flow.dot");
    let lock = dot.lines().find(|line| line.contains("label=\"lock")).unwrap();
    let is_long = lock.contains(" s\\n") || number_after(lock, "1 still open after ") >= 200;
    assert!(
        lock.contains("1 still open after ") && !lock.contains("cancelled") && is_long,
        "{dot}"
    );
}

#[test]
fn a_count_of_cancellations_is_complete_or_a_lower_bound() {
    let outcome = run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        let timer = |ms| tokio::time::sleep(Duration::from_millis(ms));
        let checkout = || async {
            // The first losses are added to the tree before any proves that they are such.
            tokio::select! {
                biased;
                () = pending().instrument(info_span!("watch")) => {}
                () = timer(30).instrument(info_span!("pay")) => {}
            }

            // If it is polled last, its drop looks like a completion.
            tokio::select! {
                () = pending().instrument(info_span!("forecast")) => {}
                () = timer(2) => {}
            }
        };

        let runtime = runtime();
        (0..30).for_each(|_| runtime.block_on(checkout().instrument(info_span!("checkout"))));
    });

    let dot = outcome.read("flow.dot");
    let label = |name| dot.lines().find(|line| line.contains(&format!("label=\"{name}"))).unwrap();
    assert!(label("watch").contains("\\ncancelled"), "{dot}");
    assert!((1..30).contains(&number_after(label("forecast"), "at least ")), "{dot}");

    let spans = outcome.read("spans.otlp.pb");
    assert!(spans.matches("cancelled").count() > 30 && !spans.contains("unproven"));
}

#[test]
fn each_route_is_a_node_and_no_path_is_recorded() {
    let outcome = run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        for (method, matched_path) in [("GET", "/users/{id}"), ("POST", "/users")].repeat(3) {
            let (method, uri) = (format_args!("{method}"), "/users/hunter2");
            let request = info_span!("http_request", ?method, matched_path, %uri);
            request.in_scope(|| drop(info_span!("query")));
        }

        // The default span of tower-http has no route, and is finer than the default level.
        for method in ["PUT", "hunter2"] {
            let uri = "/hunter2?token=hunter2";
            drop(debug_span!(target: "tower_http::trace::make_span", "request", %method, %uri));
        }
    });

    let dot = outcome.read("flow.dot");
    assert!(dot.contains("8 requests") && dot.contains("other method"), "{dot}");
    for node in ["GET /users/{id}\\n3×", "POST /users\\n3×", "label=\"PUT\\n"] {
        assert!(dot.contains(node), "{node}: {dot}");
    }
    assert!(!dot.contains("hunter2") && !outcome.read("spans.otlp.pb").contains("hunter2"));
    assert_eq!(outcome.stderr, "");
}
