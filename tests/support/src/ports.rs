//! Loopback ports that no concurrent test can take.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

/// Returns a loopback address that refuses connections until a server binds it.
///
/// The kernel may give the port of a closed listener to the next test that binds port 0. It skips a
/// port that has a connection, so one stays open until the process ends. A server can still bind that
/// port by its number with `SO_REUSEADDR`, which Rust and Go set on every listener.
pub fn reserved_address() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let connection = (TcpStream::connect(address).unwrap(), listener.accept().unwrap());
    std::mem::forget(connection);
    drop(listener);

    // A child process of another test holds a copy of the listener from its fork to its exec.
    while TcpStream::connect(address).is_ok() {
        std::thread::sleep(Duration::from_millis(1));
    }
    address
}
