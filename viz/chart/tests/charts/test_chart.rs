//! The chart of a test is one file at any speed, and another one if the calls change.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use raftlens_chart::TestChart;
use tokio::task::yield_now;
use tracing::{Instrument as _, info_span, instrument};

const GOLDEN: &str = "tests/charts/checkout.dot";

/// Is polled twice, and holds its thread for some milliseconds.
async fn work(ms: u64) {
    yield_now().await;
    std::thread::sleep(Duration::from_millis(ms));
}

#[instrument(skip_all)]
async fn checkout([user_ms, cart_ms]: [u64; 2]) {
    tokio::join!(
        work(user_ms).instrument(info_span!("user")),
        work(cart_ms).instrument(info_span!("cart"))
    );

    // The order of these branches is random.
    tokio::select! {
        () = work(user_ms).instrument(info_span!("primary")) => {}
        () = std::future::pending().instrument(info_span!("replica")) => {}
    }
    tokio::spawn(work(cart_ms).instrument(info_span!("email"))).await.unwrap();
}

#[tokio::test]
async fn it_depends_on_no_duration() {
    for times in [[0, 0], [0, 9], [9, 0]].repeat(4) {
        let chart = TestChart::start();
        checkout(times).await;
        chart.assert_matches(GOLDEN);
    }

    let dot = std::fs::read_to_string(GOLDEN).unwrap();
    for mark in ["concurrent with cart", "spawned"] {
        assert!(dot.contains(mark), "{mark}");
    }
}

#[tokio::test]
async fn a_difference_says_how_to_update_the_file() {
    // That variable would write the other chart.
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    for (file, text) in [(GOLDEN, "the test now calls refund"), ("missing.svg", "missing.svg: ")] {
        let chart = TestChart::start();
        info_span!("refund").in_scope(|| {});

        let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(file))).unwrap_err();
        let message = panic.downcast_ref::<String>().unwrap();
        assert!(message.contains("RAFTLENS_UPDATE=1") && message.contains(text), "{message}");
    }
}

#[test]
fn it_has_a_span_that_another_thread_reaches_first() {
    fn knead() {
        info_span!("knead").in_scope(|| {});
    }

    let chart = TestChart::start();
    std::thread::spawn(knead).join().unwrap();
    knead();

    // The message lists the calls that the empty file lacks.
    let file = tempfile::Builder::new().suffix(".dot").tempfile().unwrap();
    let outcome = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(file.path())));
    let text = outcome.map_or_else(
        |panic| *panic.downcast::<String>().unwrap(),
        |()| std::fs::read_to_string(&file).unwrap(),
    );
    assert!(text.contains("knead"), "{text}");
}

/// Version 0.1.3 wrote that file, with another subtitle, other frames and other notes.
#[tokio::test]
async fn a_file_with_another_layout_still_matches() {
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let chart = TestChart::start();
    checkout([0, 0]).await;
    chart.assert_matches("tests/charts/released/checkout.dot");
}

/// Serves two routes, of which one cancels a task, and leaves a call open.
async fn serve_routes() {
    for (route, is_stuck) in [("/cart", false), ("/pay", true)] {
        let request = async {
            let mail = async move {
                if is_stuck {
                    std::future::pending().await
                }
            };
            let task = tokio::spawn(mail.instrument(info_span!("mail")));
            yield_now().await;
            task.abort();
            let _ = task.await;
        };
        request.instrument(info_span!("request", method = "GET", http.route = route)).await;
    }

    tokio::spawn(std::future::pending::<()>().instrument(info_span!("watch")));
    yield_now().await;
}

/// Version 0.1.4 wrote that file. It has one node for all routes, no mark on the open call, and "1 cancelled".
#[tokio::test]
async fn a_file_of_an_earlier_release_still_matches() {
    // That variable would replace it.
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let chart = TestChart::start();
    serve_routes().await;
    chart.assert_matches("tests/charts/released/routes.svg");
}

/// Version 0.1.4 wrote that file too. The order of the fonts in a new PDF is random, so one match proves little.
#[cfg(feature = "pdf")]
#[tokio::test]
async fn a_pdf_matches_in_every_run_until_the_calls_change() {
    const RELEASED: &str = "tests/charts/released/routes.pdf";
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    for _ in 0..8 {
        let chart = TestChart::start();
        serve_routes().await;
        chart.assert_matches(RELEASED);
    }

    let chart = TestChart::start();
    serve_routes().await;
    serve_routes().await;
    let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(RELEASED))).unwrap_err();
    let message = panic.downcast_ref::<String>().unwrap();
    assert!(message.contains("the picture has changed"), "{message}");
}
