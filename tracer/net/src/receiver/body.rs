//! Reads and decompresses request bodies, within the request size limit and the memory budget.

use std::io::Read as _;
use std::time::Duration;

use axum::body::{Body, Bytes};
use flate2::read::MultiGzDecoder;
use http_body_util::BodyExt as _;
use tokio::time::timeout;

use super::budget::Reservation;
use super::refusal::{Reason, Refusal};

/// Timeout for reading a request body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes decompressed per memory reservation.
const DECOMPRESS_CHUNK_BYTES: usize = 1 << 16;

/// Maximum bytes drained from a rejected body so that the client receives the response.
const MAX_DRAINED_BYTES: usize = 64 << 20;
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Reads a body. `declared` is its declared length, if any.
pub(super) async fn read_body(
    body: &mut Body,
    declared: Option<usize>,
    max_bytes: usize,
    reservation: &mut Reservation,
) -> Result<Vec<u8>, Refusal> {
    timeout(BODY_TIMEOUT, read_all(body, declared, max_bytes, reservation))
        .await
        .unwrap_or_else(|_| Err(Refusal::new(Reason::Incomplete, "timed out reading the body")))
}

/// Discards the rest of a body. A client that is still sending would otherwise see a connection
/// reset instead of the error.
pub(super) async fn drain(body: Body) {
    let _ = timeout(DRAIN_TIMEOUT, discard(body)).await;
}

async fn discard(mut body: Body) {
    let mut left = MAX_DRAINED_BYTES;
    while let Some(Ok(frame)) = body.frame().await {
        let length = frame.data_ref().map_or(0, Bytes::len);
        match left.checked_sub(length) {
            Some(less) => left = less,
            None => return,
        }
    }
}

fn too_large(max_bytes: usize) -> Refusal {
    let message =
        format!("request too large: at most {max_bytes} bytes uncompressed; send smaller batches");
    Refusal::new(Reason::TooLarge, message)
}

async fn read_all(
    body: &mut Body,
    declared: Option<usize>,
    max_bytes: usize,
    reservation: &mut Reservation,
) -> Result<Vec<u8>, Refusal> {
    if let Some(length) = declared {
        if length > max_bytes {
            return Err(too_large(max_bytes));
        }
        // Reserve it all up front, so that requests do not deadlock on partial reservations.
        reservation.grow_to(length).await?;
    }
    // A growing `Vec` may allocate twice its length.
    let mut bytes = Vec::with_capacity(declared.unwrap_or_default());
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Refusal::new(Reason::Incomplete, error.to_string()))?;
        let Some(data) = frame.data_ref() else { continue };
        if bytes.len() + data.len() > max_bytes {
            return Err(too_large(max_bytes));
        }
        reservation.grow_to(bytes.len() + data.len()).await?;
        bytes.extend_from_slice(data);
    }
    bytes.shrink_to_fit();
    Ok(bytes)
}

/// Decompresses gzip.
pub(super) async fn decompress(
    compressed: &[u8],
    max_bytes: usize,
    reservation: &mut Reservation,
) -> Result<Vec<u8>, Refusal> {
    let mut bytes = Vec::new();
    let mut decoder = MultiGzDecoder::new(compressed);
    loop {
        reservation.grow_by(DECOMPRESS_CHUNK_BYTES).await?;
        let mut step = decoder.by_ref().take(DECOMPRESS_CHUNK_BYTES as u64);
        let read = step
            .read_to_end(&mut bytes)
            .map_err(|error| Refusal::new(Reason::Malformed, format!("gzip: {error}")))?;
        if bytes.len() > max_bytes {
            return Err(too_large(max_bytes));
        }
        if read < DECOMPRESS_CHUNK_BYTES {
            bytes.shrink_to_fit();
            return Ok(bytes);
        }
    }
}
