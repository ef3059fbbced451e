//! Tells the user how far a send is: on the progress line, at its first retry, and if it ends early.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{io, process, thread};

use raftlens_analysis::internal::results::figures;
use raftlens_net::internal::live::SendProgress;
use tokio::runtime::Builder;

use crate::cmd::interrupt::Interrupt;
use crate::output::{note, progress};

/// The exit code after an interrupt: 128 and the number of `SIGINT`, as in a shell.
const INTERRUPTED: i32 = 130;

/// The latest state of a send, shared with the thread that waits for an interrupt.
#[derive(Clone, Default)]
pub(super) struct Status(Arc<Mutex<SendProgress>>);

impl Status {
    fn lock(&self) -> MutexGuard<'_, SendProgress> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes `SIGINT` and `SIGTERM` report what has arrived before they end the process.
    pub(super) fn report_on_interrupt(&self) -> io::Result<()> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let interrupt = runtime.block_on(async { Interrupt::listen() })?;

        let status = self.clone();
        thread::Builder::new().name("raftlens-interrupt".to_owned()).spawn(move || {
            runtime.block_on(interrupt.wait());

            // The sender needs this lock before its next request, so the counts stay true.
            let state = status.lock();
            progress::stop();
            note!("interrupted; {}", arrived(&state));
            process::exit(INTERRUPTED);
        })?;
        Ok(())
    }

    /// Shows a new state. `total` is the number of all spans, if that is known.
    pub(super) fn update(&self, state: &SendProgress, total: Option<usize>) {
        let mut latest = self.lock();
        if let Some(reason) = &state.retry_reason
            && latest.retries == 0
        {
            note!("a request to Jaeger failed: {reason}; retrying");
        }
        latest.clone_from(state);

        let mut line = format!("sent {}", count(state.accepted_spans, "span"));
        if let Some(share) = (100 * state.accepted_spans).checked_div(total.unwrap_or(0) as u64) {
            line += &format!(" ({share}%)");
        }
        if state.retries > 0 {
            line += &format!(", {} repeated", count(state.retries, "request"));
        }
        progress::set_sent(line);
    }

    /// Reports the retries of a complete send.
    pub(super) fn report_retries(&self) {
        let state = self.lock();
        let Some(reason) = &state.retry_reason else { return };
        note!("repeated {}; the last failure was {reason}", count(state.retries, "request"));
    }

    /// Reports what has arrived of a send that failed, if anything has.
    pub(super) fn report_failure(&self) {
        let state = self.lock();
        if state.accepted_spans > 0 {
            note!("{}", arrived(&state));
        }
    }
}

/// Describes what has arrived of an incomplete send.
fn arrived(state: &SendProgress) -> String {
    let accepted = count(state.accepted_spans, "span");
    match (state.accepted_spans, state.unconfirmed_spans) {
        (0, 0) => "Jaeger accepted no spans".to_owned(),
        (_, 0) => {
            format!("Jaeger accepted only {accepted}, so some traces there may be incomplete")
        }
        (_, unconfirmed) => format!(
            "Jaeger accepted only {accepted} and has not confirmed {}, so some traces there may be \
             incomplete",
            count(unconfirmed, "more span")
        ),
    }
}

fn count(number: u64, noun: &str) -> String {
    figures::count(usize::try_from(number).unwrap_or(usize::MAX), noun)
}
