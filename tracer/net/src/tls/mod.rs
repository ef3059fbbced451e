//! TLS to a backend: whom to trust and what to show, as variables name it: those of OpenTelemetry's exporters,
//! or others of the same form.

mod trust;

use std::error::Error;
use std::io;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore};

use trust::Named;

/// Certificates that cannot be used.
#[derive(Debug)]
pub(crate) struct TlsError {
    /// What was given.
    pub(crate) text: String,
    /// What is wrong with it, and what would not be.
    pub(crate) reason: String,
}

/// Files with certificates, in PEM form.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(crate) struct Certificates {
    /// What the names of the variables begin with.
    variables: &'static str,
    /// Who is trusted; without it, whom the system trusts.
    trusted: Option<String>,
    /// What this side shows, if the backend wants to see something.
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
    /// What the variables say; `said` looks up what is behind the beginning of their names, `variables`.
    pub(crate) fn of(
        variables: &'static str,
        said: impl Fn(&str) -> Option<String>,
    ) -> Result<Certificates, TlsError> {
        let missing = |known: &str, name: &str| {
            fault(known, format!("its other half is missing: name it in {variables}{name}"))
        };
        let own = match (said("CLIENT_CERTIFICATE"), said("CLIENT_KEY")) {
            (Some(certificate), Some(key)) => Some(OwnCertificate { certificate, key }),
            (Some(certificate), None) => return Err(missing(&certificate, "CLIENT_KEY")),
            (None, Some(key)) => return Err(missing(&key, "CLIENT_CERTIFICATE")),
            (None, None) => None,
        };
        Ok(Certificates { variables, trusted: said("CERTIFICATE"), own })
    }
}

/// Reads the files; without certificates nobody is trusted, and only plain connections work.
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
        None => config.with_root_certificates(of_system(variables)?),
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

fn of_system(variables: &str) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let reason = format!(
        "the system has none: install ca-certificates, or name a file in {variables}CERTIFICATE"
    );
    if roots.is_empty() { Err(fault("trusted certificates", reason)) } else { Ok(roots) }
}

fn named(path: &str, provider: Arc<CryptoProvider>) -> Result<Named, TlsError> {
    let certificates = read(path)?;
    let mut roots = RootCertStore::empty();
    for certificate in &certificates {
        roots.add(certificate.clone()).map_err(|error| fault(path, error.to_string()))?;
    }
    Named::new(certificates, roots, provider).map_err(|error| fault(path, error.to_string()))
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

/// What mends a connection whose other end did not speak TLS.
pub(crate) const NO_TLS: &str = "does it speak TLS? if not, say http://";

/// Whether the other end closed the connection and said nothing.
pub(crate) fn was_closed(error: &(dyn Error + 'static)) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    let mut next = Some(error);
    while let Some(error) = next {
        // An error of the system has others inside that it does not name as its source.
        let mut inner = error.downcast_ref::<io::Error>();
        while let Some(error) = inner {
            let kind = error.kind();
            if matches!(kind, BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof) {
                return true;
            }
            inner = error.get_ref().and_then(|it| it.downcast_ref());
        }
        next = error.source();
    }
    false
}

/// What mends a connection that failed for its encryption, by variables whose names begin with `variables`.
pub(crate) fn remedy(error: &(dyn Error + 'static), variables: &str) -> Option<String> {
    let mut next = Some(error);
    while let Some(mut error) = next {
        // An error of the system has others inside that it does not name as its source.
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
        // The second is a certificate that vouches for itself.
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
