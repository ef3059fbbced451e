//! Draws the `tracing` spans of a tokio program as `flow.svg`, in the current directory.
//!
//! `cargo run --example chart_of_any_service`
//!
//! `docs/one-line.svg` and `viz/chart/flow.svg` are copies of that file.
//!
//! In a package of your own, it needs:
//!
//! ```sh
//! cargo add tokio --features macros,rt-multi-thread,time
//! cargo add tracing
//! cargo add --git REPOSITORY raftlens-chart --features tokio
//! ```

use std::time::Duration;

use tracing::{Instrument as _, instrument};

async fn wait(ms: u64) {
    tokio::time::sleep(Duration::from_millis(ms)).await;
}

#[instrument]
async fn load_user() {
    wait(10).await;
}

#[instrument]
async fn load_cart() {
    wait(20).await;
}

#[instrument]
async fn pay() {
    wait(40).await;
}

#[instrument]
async fn watch_for_logout() {
    std::future::pending().await
}

#[instrument]
async fn send_email() {
    wait(30).await;
}

#[instrument]
async fn checkout() {
    tokio::join!(load_user(), load_cart());
    tokio::select! {
        biased;
        () = watch_for_logout() => return,
        () = pay() => {}
    }
    tokio::spawn(send_email().in_current_span());
}

async fn serve() {
    for _ in 0..5 {
        checkout().await;
    }
    wait(50).await;
}

#[tokio::main]
async fn main() {
    let _chart = raftlens_chart::chart("flow.svg");
    serve().await;
}
