//! The OTLP/gRPC exporter and its private runtime.
//!
//! The runtime runs only on the export thread. A multi-threaded runtime would feed the connection's
//! own spans back into the recording forever, and one shared with the program could deadlock at
//! shutdown. The drawback is that the connection is not polled between requests, and does not
//! notice when it is closed.

use std::time::Duration;

use opentelemetry_otlp::{SpanExporter, WithExportConfig as _, WithTonicConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SpanData, SpanExporter as Exporter};
use raftlens_http::header::HeaderName;
use raftlens_http::{Certificates, Connector, Options, Uri};
use tokio::runtime::{Builder, Runtime};
use tonic::transport::{Channel, Endpoint};

/// The number of yields that let the connection task run before a request.
const YIELDS: usize = 16;

/// The exporter, to be used on the thread that made it.
#[derive(Debug)]
pub(super) struct GrpcExporter {
    // Declared first, so that the connection is dropped before the runtime.
    inner: SpanExporter,
    runtime: Runtime,
}

impl GrpcExporter {
    /// Creates the exporter, which connects lazily on the first export. It sends none of the headers
    /// `withheld`.
    pub(super) fn new(
        endpoint: &str,
        certificates: Option<Certificates>,
        withheld: Vec<HeaderName>,
        timeout: Duration,
        resource: &Resource,
    ) -> Result<Self, String> {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| format!("no runtime could be started: {error}"))?;
        let entered = runtime.enter();
        let builder = SpanExporter::builder().with_tonic().with_endpoint(endpoint);
        let mut builder = builder.with_timeout(timeout).with_interceptor(
            move |mut request: tonic::Request<()>| {
                for name in &withheld {
                    request.metadata_mut().remove(name.as_str());
                }
                Ok(request)
            },
        );
        if certificates.is_some() {
            let channel = tls_channel(endpoint, certificates, timeout);
            builder = builder.with_channel(channel.map_err(|error| error.to_string())?);
        }
        let mut inner = builder.build().map_err(|error| error.to_string())?;
        inner.set_resource(resource);
        drop(entered);
        Ok(GrpcExporter { inner, runtime })
    }
}

/// A lazy channel that uses the shared TLS connector. Tonic is given a plaintext URI, because it
/// adds its own TLS to an `https` one if another crate enables that feature.
fn tls_channel(
    endpoint: &str,
    certificates: Option<Certificates>,
    timeout: Duration,
) -> Result<Channel, Box<dyn std::error::Error>> {
    let target: Uri = endpoint.parse()?;
    let options = Options { certificates, is_http2: true, uses_proxy: false };
    let connector = Connector::to(target.clone(), &options)?;
    let plaintext = Endpoint::from_shared(endpoint.replacen("https://", "http://", 1))?;
    Ok(plaintext.origin(target).timeout(timeout).connect_with_connector_lazy(connector))
}

impl Exporter for GrpcExporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        // Blocking is fine: the export thread has no other work.
        self.runtime.block_on(async {
            // A restarted receiver has closed the connection. Let the client notice and reconnect,
            // or the batch would be lost.
            for _ in 0..YIELDS {
                tokio::task::yield_now().await;
            }
            self.inner.export(batch).await
        })
    }

    fn shutdown(&self) -> OTelSdkResult {
        let _entered = self.runtime.enter();
        self.inner.shutdown()
    }
}
