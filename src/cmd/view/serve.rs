//! Serves the page of `raftlens view` until the program is interrupted.

use std::sync::{Arc, RwLock};

use anyhow::{Context as _, Result};
use raftlens_net::internal::receiver::Listen;
use raftlens_tracer::analysis::SpanMapping;
use raftlens_viz::page::Page;

use super::live;
use super::metrics::MetricsSource;
use super::server::routes;
use crate::cmd::interrupt::Interrupt;
use crate::cmd::page_server::{ServeOptions, open, runtime};

/// A page that is served while it is being updated.
pub(super) type Shared = Arc<RwLock<Page>>;

/// Serves a page, or that of `metrics`, until the program is interrupted.
pub(crate) fn serve(
    page: Page,
    metrics: Option<MetricsSource>,
    options: &ServeOptions,
) -> Result<()> {
    runtime()?.block_on(async {
        let interrupt = Interrupt::listen().context("cannot handle signals")?;
        let served = open(routes(Arc::new(RwLock::new(page)), metrics), options).await?;
        tokio::select! {
            () = interrupt.wait() => {}
            () = served => {}
        }
        Ok(())
    })
}

/// Receives spans into a page and serves it, until the program is interrupted.
pub(crate) fn listen(
    listen: Listen,
    page: Page,
    raft_spans: Option<SpanMapping>,
    options: &ServeOptions,
) -> Result<()> {
    runtime()?.block_on(async {
        let interrupt = Interrupt::listen().context("cannot handle signals")?;
        let page = Arc::new(RwLock::new(page));
        let receiver = live::receive(listen, Arc::clone(&page), raft_spans).await?;
        let served = open(routes(page, None), options).await?;
        tokio::select! {
            () = interrupt.wait() => {}
            () = served => {}
            () = receiver.warn_on_tls() => {}
        }
        receiver.stop().await
    })
}
