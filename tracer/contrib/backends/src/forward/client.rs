//! OTLP client: sends one export request over HTTP or gRPC and reads the response.

use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::Response;
use hyper::body::{Bytes, Incoming};
use hyper::header::HeaderMap;
use raftlens_http::Error;
use raftlens_net::internal::otlp::{
    self, Destination, Encoding, ExportOutcome, Failure, MAX_RESPONSE_BYTES,
};
use tokio::time::timeout;

use super::DestinationError;

/// Connection pool for one signal's backend.
pub(super) struct Client {
    http: raftlens_http::Client,
    destination: Destination,
}

impl Client {
    pub(super) fn new(destination: Destination) -> Result<Client, DestinationError> {
        Ok(Client { http: raftlens_http::Client::new(&destination.client_options())?, destination })
    }

    /// The export timeout; `None` if unlimited.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.destination.timeout
    }

    /// Sends an export request and waits for the outcome.
    pub(super) async fn send(&self, body: &Bytes, encoding: Encoding) -> ExportOutcome {
        let request = match self.destination.request(body, encoding) {
            Ok(request) => request,
            Err(message) => return Failure::Rejected.with(message),
        };
        let export = async { self.read(self.http.send(request).await?).await };
        let result = match self.timeout() {
            Some(limit) => timeout(limit, export).await.unwrap_or(Err(Error::Timeout(limit))),
            None => export.await,
        };
        result.unwrap_or_else(ExportOutcome::from)
    }

    async fn read(&self, response: Response<Incoming>) -> Result<ExportOutcome, Error> {
        let (head, mut body) = response.into_parts();
        let mut bytes = Vec::new();
        let mut trailers = HeaderMap::new();
        while let Some(frame) = body.frame().await {
            match frame.map_err(|error| Error::Request(self.http.describe(&error)))?.into_data() {
                Ok(_) if bytes.len() > MAX_RESPONSE_BYTES => break,
                Ok(data) => bytes.extend_from_slice(&data),
                Err(frame) => trailers.extend(frame.into_trailers().unwrap_or_default()),
            }
        }
        Ok(otlp::classify(&self.destination, Response::from_parts(head, bytes), &trailers))
    }
}
