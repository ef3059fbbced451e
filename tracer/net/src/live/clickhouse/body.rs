//! Blocking reader for an HTTP response body.

use std::io::{self, Read};
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::body::{Bytes, Incoming};
use tokio::runtime::Runtime;
use tokio::time::timeout;

/// A response body with an idle timeout.
pub(super) struct Body<'a> {
    runtime: &'a Runtime,
    incoming: Incoming,
    /// Received bytes not yet read.
    piece: Bytes,
    wait: Duration,
}

impl<'a> Body<'a> {
    pub(super) fn new(runtime: &'a Runtime, incoming: Incoming, wait: Duration) -> Body<'a> {
        Body { runtime, incoming, piece: Bytes::new(), wait }
    }
}

impl Read for Body<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            let next = async { timeout(self.wait, self.incoming.frame()).await };
            match self.runtime.block_on(next) {
                Err(_) => return Err(io::ErrorKind::TimedOut.into()),
                Ok(None) => return Ok(0),
                Ok(Some(Err(error))) => return Err(io::Error::other(error)),
                Ok(Some(Ok(frame))) => self.piece = frame.into_data().unwrap_or_default(),
            }
        }
        let count = buffer.len().min(self.piece.len());
        buffer[..count].copy_from_slice(&self.piece.split_to(count));
        Ok(count)
    }
}
