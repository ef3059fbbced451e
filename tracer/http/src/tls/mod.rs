//! TLS client configuration: CA and client certificates, from the OpenTelemetry exporter
//! environment variables or equivalents with another prefix.

mod trust;

use std::error::Error;
use std::io;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore};

use trust::PinnedVerifier;

/// An invalid certificate configuration.
#[derive(Debug, thiserror::Error)]
#[error("{text}: {reason}")]
pub struct TlsError {
    /// The offending value.
    pub text: String,
    /// The problem and the expected form.
    pub reason: String,
}

/// Paths of PEM certificate files.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Certificates {
    /// Prefix of the environment variables.
    prefix: &'static str,
    /// CA certificates; `None` uses the system trust store.
    trusted: Option<String>,
    /// Client certificate for mutual TLS.
    client: Option<ClientCertificate>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ClientCertificate {
    certificate: String,
    key: String,
}

fn invalid(text: &str, reason: impl Into<String>) -> TlsError {
    TlsError { text: text.to_owned(), reason: reason.into() }
}

impl Certificates {
    /// Reads the variables `CERTIFICATE`, `CLIENT_CERTIFICATE` and `CLIENT_KEY`. `lookup` receives
    /// these names without `prefix`.
    ///
    /// # Errors
    ///
    /// [`TlsError`] if only one of the client certificate and its key is set.
    pub fn from_variables(
        prefix: &'static str,
        lookup: impl Fn(&str) -> Option<String>,
    ) -> Result<Certificates, TlsError> {
        let missing = |known: &str, name: &str| {
            invalid(known, format!("mutual TLS also needs {prefix}{name}"))
        };
        let client = match (lookup("CLIENT_CERTIFICATE"), lookup("CLIENT_KEY")) {
            (Some(certificate), Some(key)) => Some(ClientCertificate { certificate, key }),
            (Some(certificate), None) => return Err(missing(&certificate, "CLIENT_KEY")),
            (None, Some(key)) => return Err(missing(&key, "CLIENT_CERTIFICATE")),
            (None, None) => None,
        };
        Ok(Certificates { prefix, trusted: lookup("CERTIFICATE"), client })
    }

    pub(crate) fn prefix(&self) -> &'static str {
        self.prefix
    }
}

/// Loads the certificate files. With `None` the trust store is empty, so only plaintext connections
/// work.
pub(crate) fn config(with: Option<&Certificates>) -> Result<ClientConfig, TlsError> {
    #[expect(deprecated, reason = "the other provider takes four times as long to compile")]
    let provider = Arc::new(ring::default_provider());
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| invalid("TLS", error.to_string()))?;
    let Some(Certificates { prefix, trusted, client }) = with else {
        return Ok(config.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    };
    let config = match trusted {
        None => config.with_root_certificates(system_roots(prefix)?),
        Some(path) => {
            let pinned = pinned(path, provider)?;
            config.dangerous().with_custom_certificate_verifier(Arc::new(pinned))
        }
    };
    let Some(client) = client else { return Ok(config.with_no_client_auth()) };
    let key = PrivateKeyDer::from_pem_file(&client.key)
        .map_err(|error| invalid(&client.key, format!("expected a PEM key: {error}")))?;
    config.with_client_auth_cert(read(&client.certificate)?, key).map_err(|error| {
        invalid(&client.certificate, format!("cannot be used with its key: {error}"))
    })
}

fn system_roots(prefix: &str) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let reason = format!(
        "the system trust store is empty; install ca-certificates or set {prefix}CERTIFICATE"
    );
    if roots.is_empty() { Err(invalid("trusted certificates", reason)) } else { Ok(roots) }
}

fn pinned(path: &str, provider: Arc<CryptoProvider>) -> Result<PinnedVerifier, TlsError> {
    let certificates = read(path)?;
    let mut roots = RootCertStore::empty();
    for certificate in &certificates {
        roots.add(certificate.clone()).map_err(|error| invalid(path, error.to_string()))?;
    }
    PinnedVerifier::new(certificates, roots, provider)
        .map_err(|error| invalid(path, error.to_string()))
}

fn read(path: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found =
        CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let found =
        found.map_err(|error| invalid(path, format!("expected PEM certificates: {error}")))?;
    if found.is_empty() {
        return Err(invalid(path, "the file contains no PEM certificate"));
    }
    Ok(found)
}

/// Advice for a peer that does not speak TLS.
pub(crate) const NO_TLS: &str = "if the server does not use TLS, use http://";

/// Whether the peer closed the connection without responding.
pub(crate) fn was_closed(error: &(dyn Error + 'static)) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    let mut next = Some(error);
    while let Some(error) = next {
        // `io::Error` wraps inner errors that `source` does not return.
        let mut inner = error.downcast_ref::<io::Error>();
        while let Some(error) = inner {
            let kind = error.kind();
            if matches!(kind, BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof) {
                return true;
            }
            inner = error.get_ref().and_then(|source| source.downcast_ref());
        }
        next = error.source();
    }
    false
}

/// Suggests a fix for a TLS error, naming environment variables that start with `prefix`.
pub(crate) fn remedy(error: &(dyn Error + 'static), prefix: &str) -> Option<String> {
    let mut next = Some(error);
    while let Some(mut error) = next {
        // `io::Error` wraps inner errors that `source` does not return.
        while let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            error = inner;
        }
        if let Some(known) = error.downcast_ref::<rustls::Error>() {
            return remedy_for(known, prefix);
        }
        next = error.source();
    }
    None
}

fn remedy_for(error: &rustls::Error, prefix: &str) -> Option<String> {
    use AlertDescription::{BadCertificate, CertificateRequired, HandshakeFailure, UnknownCA};
    match error {
        // `Other` covers a self-signed certificate.
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::Other(_),
        ) => Some(format!("set {prefix}CERTIFICATE to the CA certificate")),
        rustls::Error::InvalidMessage(_) => Some(NO_TLS.to_owned()),
        rustls::Error::AlertReceived(
            BadCertificate | CertificateRequired | HandshakeFailure | UnknownCA,
        ) => Some(format!(
            "the server may require a client certificate: set {prefix}CLIENT_CERTIFICATE and \
             {prefix}CLIENT_KEY"
        )),
        _ => None,
    }
}
