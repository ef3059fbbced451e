//! Reads the `/metrics` page of a member as a dump.

use std::io::Read as _;
use std::time::Duration;

use raftlens_formats::ReadReport;
use raftlens_http::Url;
use raftlens_model::TraceSet;
use raftlens_net::internal::live::dump_url;
use raftlens_net::internal::live::http::{Http, headers};

use crate::readers::Samples;

/// Prefix of the environment variables for headers and certificates. A member must not get the token
/// of Prometheus.
const VARIABLES: &str = "RAFTLENS_METRICS_";
/// Maximum size of the page in bytes; that of a large API server has about 20 MB.
const BYTES_MAX: u64 = 64 << 20;
const TIMEOUT: Duration = Duration::from_secs(60);

/// A failure to read the page.
#[derive(Debug, thiserror::Error)]
#[error("the metrics of {member}: {reason}")]
pub struct DumpError {
    member: String,
    reason: String,
}

/// Fetches a `/metrics` page. Its member is named after the host and the port.
pub fn fetch_dump(address: &str) -> Result<ReadReport, DumpError> {
    let Some(url) = dump_url(address) else {
        return Err(DumpError {
            member: "that address".to_owned(),
            reason: "not a /metrics URL".to_owned(),
        });
    };
    let member = format!(
        "{}:{}",
        url.host_str().unwrap_or_default(),
        url.port_or_known_default().unwrap_or_default()
    );
    let failed = |reason: String| DumpError { member: member.clone(), reason };

    let mut samples = Samples::default();
    samples.add_dump(&String::from_utf8_lossy(&download(&url).map_err(failed)?), &member);
    if samples.is_empty() {
        let stores = "etcd, the API server, TiKV, Consul, Nomad or Vault";
        return Err(failed(format!(
            "none is of {stores}; for a Prometheus, pass its URL without /metrics"
        )));
    }

    let mut traces = TraceSet::default();
    samples.finish(None, &mut traces);
    Ok(ReadReport { traces, format: None, warnings: Vec::new(), error: None })
}

/// Returns the page, or the reason for a failure.
fn download(url: &Url) -> Result<Vec<u8>, String> {
    let headers = headers(VARIABLES)
        .map_err(|_| format!("{VARIABLES}HEADERS is not a list of name=value"))?;
    let http = Http::new(url, VARIABLES, headers, TIMEOUT).map_err(|error| error.to_string())?;
    let response = http.get_text(url).map_err(|error| error.to_string())?;

    let status = response.status();
    if !status.is_success() {
        return Err(format!("HTTP {status}; check the port, or set a token in {VARIABLES}HEADERS"));
    }
    let mut page = Vec::new();
    response
        .into_body()
        .take(BYTES_MAX + 1)
        .read_to_end(&mut page)
        .map_err(|error| error.to_string())?;
    if page.len() as u64 > BYTES_MAX {
        return Err(format!(
            "the page exceeds {} MiB; save it, and pass the file",
            BYTES_MAX >> 20
        ));
    }
    Ok(page)
}
