//! Serves the page of `raftlens view` until the program is interrupted, and opens a browser.

use std::io::{ErrorKind, IsTerminal as _};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::{Arc, RwLock};

use anyhow::{Context as _, Result};
use raftlens_net::internal::receiver::Listen;
use raftlens_tracer::analysis::SpanMapping;
use raftlens_viz::page::Page;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use super::guard::Guard;
use super::metrics::MetricsSource;
use super::{live, server};
use crate::cmd::interrupt::Interrupt;
use crate::output::{note, say};

/// Options for serving the page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServeOptions {
    pub(crate) address: SocketAddr,
    pub(crate) opens_browser: bool,
}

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
        let served = open(Arc::new(RwLock::new(page)), metrics, options).await?;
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
        let served = open(page, None, options).await?;
        tokio::select! {
            () = interrupt.wait() => {}
            () = served => {}
            () = receiver.warn_on_tls() => {}
        }
        receiver.stop().await
    })
}

fn runtime() -> Result<Runtime> {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.enable_all().build().context("cannot start threads")
}

/// Binds and prints the URL. The returned future serves the page.
async fn open(
    page: Shared,
    metrics: Option<MetricsSource>,
    options: &ServeOptions,
) -> Result<impl Future<Output = ()>> {
    let listener = bind(options.address).await?;
    let address = listener.local_addr().context("cannot get the listening address")?;
    let guard = Guard::new(address);
    let url = guard.url();
    say!("{url}");
    note!("serving the page; press Ctrl+C to stop");
    if options.opens_browser && std::io::stdout().is_terminal() {
        open_browser(&url);
    }
    Ok(server::serve(listener, page, metrics, guard))
}

/// Binds the requested address, or any free port if it is in use.
async fn bind(address: SocketAddr) -> Result<TcpListener> {
    match TcpListener::bind(address).await {
        Err(error) if error.kind() == ErrorKind::AddrInUse => {
            TcpListener::bind(SocketAddr::new(address.ip(), 0)).await
        }
        other => other,
    }
    .with_context(|| format!("--serve {address}"))
}

/// Opens a browser if there is a desktop; otherwise the user copies the printed URL.
fn open_browser(url: &str) {
    let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let has_desktop = cfg!(target_os = "macos")
        || ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|name| std::env::var_os(name).is_some());
    if has_desktop {
        let mut command = Command::new(opener);
        let _ = command.arg(url).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    }
}
