//! A TLS terminator in front of a plaintext port, with generated certificates.

use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};

/// The read timeout after which the proxy polls the other side.
const TURN: Duration = Duration::from_millis(2);

/// Generates a self-signed certificate.
fn certificate(
    name: &str,
    is_ca: IsCa,
    folder: &Path,
) -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
    let key = KeyPair::generate().unwrap();
    let names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    let mut of = CertificateParams::new(names).unwrap();
    of.is_ca = is_ca;
    let certificate = of.self_signed(&key).unwrap();
    fs::write(folder.join(format!("{name}.pem")), certificate.pem()).unwrap();
    fs::write(folder.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    (certificate.der().clone(), key.serialize_der().try_into().unwrap())
}

/// Opens a TLS port that forwards to `plain` for clients with the certificate `client.pem`. Writes
/// all certificates and keys to `folder`.
pub(crate) fn encrypted(plain: SocketAddr, folder: &Path) -> u16 {
    // Like the certificates of `openssl req -x509`.
    let is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let (server, key) = certificate("server", is_ca, folder);
    let mut clients = RootCertStore::empty();
    clients.add(certificate("client", IsCa::NoCa, folder).0).unwrap();
    #[expect(deprecated, reason = "the same that the command has")]
    let provider = Arc::new(ring::default_provider());
    let clients =
        WebPkiClientVerifier::builder_with_provider(clients.into(), Arc::clone(&provider));
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(clients.build().unwrap())
        .with_single_cert(vec![server], key)
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let config = Arc::new(config);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let tls = ServerConnection::new(Arc::clone(&config)).unwrap();
            let stream = StreamOwned::new(tls, stream.unwrap());
            // A rejected client gets a TLS alert.
            thread::spawn(move || drop(pass_on(stream, plain)));
        }
    });
    port
}

/// Forwards data until one side closes.
fn pass_on(
    mut encrypted: StreamOwned<ServerConnection, TcpStream>,
    plain: SocketAddr,
) -> io::Result<()> {
    while encrypted.conn.is_handshaking() {
        encrypted.conn.complete_io(&mut encrypted.sock)?;
    }
    let mut plain = TcpStream::connect(plain)?;
    encrypted.sock.set_read_timeout(Some(TURN))?;
    plain.set_read_timeout(Some(TURN))?;
    while copy_some(&mut encrypted, &mut plain)? && copy_some(&mut plain, &mut encrypted)? {}
    Ok(())
}

/// Copies the available data, and returns whether the connection is still open.
fn copy_some(from: &mut impl Read, to: &mut impl Write) -> io::Result<bool> {
    let mut bytes = [0; 16 << 10];
    match from.read(&mut bytes) {
        Ok(0) => Ok(false),
        Ok(count) => to.write_all(&bytes[..count]).and_then(|()| to.flush()).map(|()| true),
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            Ok(true)
        }
        Err(error) => Err(error),
    }
}
