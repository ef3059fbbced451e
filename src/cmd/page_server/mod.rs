//! The HTTP server of `view` and of `draw --edit`: its address, its access control and its headers.

mod guard;

use std::io::{ErrorKind, IsTerminal as _};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse as _, Response};
use raftlens_net::internal::receiver::Connections;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::output::{note, say};
use guard::Guard;

pub(crate) use guard::Access;

/// Options for serving a page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServeOptions {
    pub(crate) address: SocketAddr,
    pub(crate) opens_browser: bool,
    pub(crate) access: Access,
}

pub(crate) fn runtime() -> Result<Runtime> {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.enable_all().build().context("cannot start threads")
}

/// Binds and prints the URL. The returned future serves the routes until it is dropped.
pub(crate) async fn open(
    routes: Router,
    options: &ServeOptions,
) -> Result<impl Future<Output = ()> + use<>> {
    let listener = bind(options.address).await?;
    let address = listener.local_addr().context("cannot get the listening address")?;
    let guard = Guard::new(address, options.access);

    let url = guard.url();
    say!("{url}");
    note!("serving the page; press Ctrl+C to stop");
    if options.opens_browser && std::io::stdout().is_terminal() {
        open_browser(&url);
    }

    let router = routes.layer(middleware::from_fn_with_state(Arc::new(guard), protect));
    Ok(async move {
        let (connections, _stop) = Connections::new();
        connections.serve(listener, router).await;
    })
}

/// Binds the requested address, or any free port if it is in use.
async fn bind(address: SocketAddr) -> Result<TcpListener> {
    match TcpListener::bind(address).await {
        Err(error) if error.kind() == ErrorKind::AddrInUse => {
            TcpListener::bind(SocketAddr::new(address.ip(), 0)).await
        }
        other => other,
    }
    .with_context(|| format!("cannot listen on {address}"))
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

async fn protect(State(guard): State<Arc<Guard>>, request: Request, next: Next) -> Response {
    let response = match guard.check(request.uri(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err(denial) => denial.into_response(),
    };

    // The page carries its own CSP; this header also forbids framing.
    let headers = [
        (CONTENT_SECURITY_POLICY, "frame-ancestors 'none'"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (REFERRER_POLICY, "no-referrer"),
        (CACHE_CONTROL, "no-store"),
    ];
    (headers, response).into_response()
}
