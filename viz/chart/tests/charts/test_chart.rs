//! The chart of a test is one file at any speed, and another one if the calls change.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::Duration;

use expect_test::expect;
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
    for mark in ["label=\"concurrent\"", "spawned"] {
        assert!(dot.contains(mark), "{mark}");
    }
}

#[tokio::test]
async fn a_difference_says_how_to_update_the_file() {
    // That variable would write the other chart.
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let message_for = |file| {
        let chart = TestChart::start();
        info_span!("refund").in_scope(|| {});

        let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(file))).unwrap_err();
        let message = *panic.downcast::<String>().unwrap();
        assert!(message.contains("RAFTLENS_UPDATE=1"), "{message}");
        message
    };
    expect!["the test now calls refund"].assert_eq(&change_of(&message_for(GOLDEN), "refund"));
    assert!(message_for("missing.svg").contains("missing.svg: "));
}

/// Returns the first line of a failure message that has `key`.
fn change_of(message: &str, key: &str) -> String {
    let line = message.lines().find(|line| line.contains(key));
    line.unwrap_or_else(|| panic!("no {key} in {message}")).trim().to_owned()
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

/// The file is written with the calls of `serve_routes`, and then loses its picture.
#[cfg(feature = "pdf")]
#[tokio::test]
async fn a_new_png_or_pdf_is_compared_by_its_calls_whatever_its_picture() {
    const NAME: &str = "test_chart::a_new_png_or_pdf_is_compared_by_its_calls_whatever_its_picture";
    if let Some(path) = std::env::var_os("CHART_TO_WRITE") {
        let chart = TestChart::start();
        serve_routes().await;
        return chart.assert_matches(path);
    }
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let folder = tempfile::tempdir().unwrap();
    let mut changes = Vec::new();
    for name in ["routes.png", "routes.pdf"] {
        let path = folder.path().join(name);
        write_in_child(NAME, &path);

        let mut file = std::fs::read(&path).unwrap();
        file[100..900].fill(0);
        std::fs::write(&path, file).unwrap();

        let chart = TestChart::start();
        serve_routes().await;
        chart.assert_matches(&path);

        let chart = TestChart::start();
        serve_routes().await;
        info_span!("audit").in_scope(|| {});
        let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(&path))).unwrap_err();
        let message = panic.downcast_ref::<String>().unwrap();
        changes.push(change_of(message, "audit"));
    }
    changes.dedup();
    expect!["the test now calls audit"].assert_eq(&changes.join("\n"));
}

/// Spawns one call, and aborts it while it waits if `is_aborted`.
#[instrument(skip_all)]
async fn send_mail(is_aborted: bool) {
    let mail = async move {
        yield_now().await;
        if is_aborted {
            std::future::pending().await
        }
    };
    let task = tokio::spawn(mail.instrument(info_span!("mail")));
    yield_now().await;
    if is_aborted {
        task.abort();
    }
    assert_eq!(task.await.is_err(), is_aborted);
}

#[tokio::test]
async fn a_new_cancellation_fails_in_each_format() {
    const NAME: &str = "test_chart::a_new_cancellation_fails_in_each_format";
    if let Some(path) = std::env::var_os("CHART_TO_WRITE") {
        let chart = TestChart::start();
        send_mail(false).await;
        return chart.assert_matches(path);
    }
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let mut names = vec!["mail.svg", "mail.dot", "mail.mmd"];
    if cfg!(feature = "pdf") {
        names.extend(["mail.png", "mail.pdf"]);
    }

    let folder = tempfile::tempdir().unwrap();
    let mut changes = Vec::new();
    for name in names {
        let path = folder.path().join(name);
        write_in_child(NAME, &path);

        let chart = TestChart::start();
        send_mail(false).await;
        chart.assert_matches(&path);

        let chart = TestChart::start();
        send_mail(true).await;
        let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(&path))).unwrap_err();
        let message = panic.downcast_ref::<String>().unwrap();
        changes.push(change_of(message, "cancelled"));
    }
    changes.dedup();
    expect!["send_mail → mail is now cancelled"].assert_eq(&changes.join("\n"));
}

/// Runs a test in a process of its own, in which it writes its chart to `path`.
fn write_in_child(test: &str, path: &Path) {
    let mut writer = std::process::Command::new(std::env::current_exe().unwrap());
    writer.args(["--exact", test]).env("RAFTLENS_UPDATE", "1").env("CHART_TO_WRITE", path);
    assert!(writer.output().unwrap().status.success());
}

/// Version 0.1.4 wrote that file.
#[cfg(feature = "pdf")]
#[tokio::test]
async fn a_picture_with_only_pixels_says_how_to_write_it_again() {
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let chart = TestChart::start();
    serve_routes().await;
    let path = "tests/charts/released/routes.pdf";
    let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(path))).unwrap_err();

    let message = panic.downcast_ref::<String>().unwrap();
    assert!(message.contains("only pixels") && message.contains("RAFTLENS_UPDATE=1"), "{message}");
}

#[tokio::test]
async fn other_words_or_line_ends_in_an_svg_with_a_late_hand_off_are_no_change() {
    async fn order(mails_first: bool) -> TestChart {
        let chart = TestChart::start();
        let mail = || tokio::spawn(work(0).instrument(info_span!("mail")));
        let steps = async {
            if mails_first {
                mail().await.unwrap();
            }
            work(0).instrument(info_span!("pay")).await;
            if !mails_first {
                mail().await.unwrap();
            }
        };
        steps.instrument(info_span!("order")).await;
        chart
    }

    order(false).await.assert_matches("tests/charts/order.svg");
    let svg = std::fs::read_to_string("tests/charts/order.svg").unwrap();

    // That variable would make each comparison write its file.
    if std::env::var_os("RAFTLENS_UPDATE").is_some() {
        return;
    }

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("order.svg");
    std::fs::write(&path, svg.replace('\n', "\r\n")).unwrap();
    order(false).await.assert_matches(&path);

    let chart = order(true).await;
    let panic = catch_unwind(AssertUnwindSafe(|| chart.assert_matches(&path))).unwrap_err();
    let message = *panic.downcast::<String>().unwrap();
    assert_eq!(change_of(&message, "before"), "mail now runs before pay");
}
