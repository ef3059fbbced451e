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
#[derive(Debug)]
pub(crate) struct TlsError {
    /// The offending value.
    pub(crate) text: String,
    /// The problem and the expected form.
    pub(crate) reason: String,
}

/// Paths of PEM certificate files.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Certificates {
    /// Prefix of the environment variables.
    variables: &'static str,
    /// CA certificates; `None` uses the system trust store.
    trusted: Option<String>,
    /// Client certificate for mutual TLS.
    own: Option<OwnCertificate>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct OwnCertificate {
    certificate: String,
    key: String,
}

fn fault(text: &str, reason: impl Into<String>) -> TlsError {
    TlsError { text: text.to_owned(), reason: reason.into() }
}

impl Certificates {
    /// Reads the environment. `lookup` looks up a variable by its name without the prefix
    /// `variables`.
    pub(crate) fn from_env(
        variables: &'static str,
        lookup: impl Fn(&str) -> Option<String>,
    ) -> Result<Certificates, TlsError> {
        let missing = |known: &str, name: &str| {
            fault(known, format!("its other half is missing: name it in {variables}{name}"))
        };
        let own = match (lookup("CLIENT_CERTIFICATE"), lookup("CLIENT_KEY")) {
            (Some(certificate), Some(key)) => Some(OwnCertificate { certificate, key }),
            (Some(certificate), None) => return Err(missing(&certificate, "CLIENT_KEY")),
            (None, Some(key)) => return Err(missing(&key, "CLIENT_CERTIFICATE")),
            (None, None) => None,
        };
        Ok(Certificates { variables, trusted: lookup("CERTIFICATE"), own })
    }
}

/// Loads the certificate files. With `None` the trust store is empty, so only plaintext connections
/// work.
pub(crate) fn config(with: Option<&Certificates>) -> Result<ClientConfig, TlsError> {
    #[expect(deprecated, reason = "the other provider takes four times as long to compile")]
    let provider = Arc::new(ring::default_provider());
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| fault("TLS", error.to_string()))?;
    let Some(Certificates { variables, trusted, own }) = with else {
        return Ok(config.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    };
    let config = match trusted {
        None => config.with_root_certificates(system_roots(variables)?),
        Some(path) => {
            let named = named(path, provider)?;
            config.dangerous().with_custom_certificate_verifier(Arc::new(named))
        }
    };
    let Some(own) = own else { return Ok(config.with_no_client_auth()) };
    let key = PrivateKeyDer::from_pem_file(&own.key)
        .map_err(|error| fault(&own.key, format!("expected a key in PEM form: {error}")))?;
    config
        .with_client_auth_cert(read(&own.certificate)?, key)
        .map_err(|error| fault(&own.certificate, format!("with its key: {error}")))
}

fn system_roots(variables: &str) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let reason = format!(
        "the system has none: install ca-certificates, or name a file in {variables}CERTIFICATE"
    );
    if roots.is_empty() { Err(fault("trusted certificates", reason)) } else { Ok(roots) }
}

fn named(path: &str, provider: Arc<CryptoProvider>) -> Result<PinnedVerifier, TlsError> {
    let certificates = read(path)?;
    let mut roots = RootCertStore::empty();
    for certificate in &certificates {
        roots.add(certificate.clone()).map_err(|error| fault(path, error.to_string()))?;
    }
    PinnedVerifier::new(certificates, roots, provider)
        .map_err(|error| fault(path, error.to_string()))
}

fn read(path: &str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found =
        CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let found = found
        .map_err(|error| fault(path, format!("expected certificates in PEM form: {error}")))?;
    if found.is_empty() {
        return Err(fault(path, "there is no certificate in it; expected some in PEM form"));
    }
    Ok(found)
}

/// Advice for a peer that does not speak TLS.
pub(crate) const NO_TLS: &str = "does it speak TLS? if not, say http://";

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

/// Suggests a fix for a TLS error, naming environment variables with the prefix `variables`.
pub(crate) fn remedy(error: &(dyn Error + 'static), variables: &str) -> Option<String> {
    let mut next = Some(error);
    while let Some(mut error) = next {
        // `io::Error` wraps inner errors that `source` does not return.
        while let Some(inner) = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            error = inner;
        }
        if let Some(known) = error.downcast_ref::<rustls::Error>() {
            return remedy_of(known, variables);
        }
        next = error.source();
    }
    None
}

fn remedy_of(error: &rustls::Error, variables: &str) -> Option<String> {
    use AlertDescription::{BadCertificate, CertificateRequired, HandshakeFailure, UnknownCA};
    match error {
        // `Other` covers a self-signed certificate.
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::Other(_),
        ) => Some(format!("name the certificate of its issuer in {variables}CERTIFICATE")),
        rustls::Error::InvalidMessage(_) => Some(NO_TLS.to_owned()),
        rustls::Error::AlertReceived(
            BadCertificate | CertificateRequired | HandshakeFailure | UnknownCA,
        ) => Some(format!(
            "it may want a certificate that it trusts: name one in {variables}CLIENT_CERTIFICATE, and its \
             key in {variables}CLIENT_KEY"
        )),
        _ => None,
    }
}
