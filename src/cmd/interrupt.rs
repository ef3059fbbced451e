//! Signal handling for graceful shutdown.

/// Makes a write beyond the file size limit return an error instead of killing the process.
#[cfg(unix)]
pub(crate) fn handle_file_size_limit() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    /// `SIGXFSZ`, on all architectures except MIPS.
    const SIGXFSZ: i32 = 25;
    // Once registered, the handler stays installed for the life of the process.
    signal(SignalKind::from_raw(SIGXFSZ)).map(drop)
}

/// No-op: this platform has no such signal.
#[cfg(not(unix))]
pub(crate) fn handle_file_size_limit() -> std::io::Result<()> {
    Ok(())
}

/// A listener for `SIGINT` and `SIGTERM`.
pub(crate) struct Interrupt {
    #[cfg(unix)]
    signals: [tokio::signal::unix::Signal; 2],
}

impl Interrupt {
    /// Installs the handlers; from then on these signals no longer terminate the process.
    pub(crate) fn listen() -> std::io::Result<Self> {
        Ok(Interrupt {
            #[cfg(unix)]
            signals: {
                use tokio::signal::unix::{SignalKind, signal};
                [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?]
            },
        })
    }

    /// Waits for a shutdown signal.
    #[cfg(unix)]
    pub(crate) async fn wait(mut self) {
        let [interrupt, terminate] = &mut self.signals;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }

    /// Waits for Ctrl+C.
    #[cfg(not(unix))]
    pub(crate) async fn wait(self) {
        // If no handler can be installed, never complete.
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
