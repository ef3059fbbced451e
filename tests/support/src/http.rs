//! A mock HTTP server on loopback that records its requests.

use std::fmt::Display;
use std::io::{BufRead, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};

/// An HTTP request.
#[derive(Clone, Debug)]
pub struct Request {
    /// The request line and the headers.
    pub head: String,
    /// The path and the query.
    pub target: String,
    /// The body, which has the length of `Content-Length`.
    pub body: Vec<u8>,
}

impl Request {
    /// Reads the next request of a connection; `None` if the client has closed it.
    pub fn read(stream: &mut impl BufRead) -> Option<Request> {
        let mut head = String::new();
        while stream.read_line(&mut head).ok()? > "\r\n".len() {}

        let lowercase = head.to_ascii_lowercase();
        let length = lowercase.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        stream.read_exact(&mut body).ok()?;
        Some(Request { target: head.split(' ').nth(1)?.to_owned(), head, body })
    }
}

/// A server that runs until the process ends.
pub struct Server {
    /// The address that it listens on.
    pub address: SocketAddr,
    /// The same with `http://`.
    pub url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    /// Starts a server. `respond` gets the number of each request, from 1, and its target.
    pub fn start(respond: impl Fn(usize, &str) -> Vec<u8> + Send + 'static) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let server = Server { address, url: format!("http://{address}"), requests: Arc::default() };

        let requests = Arc::clone(&server.requests);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let Some(request) = Request::read(&mut BufReader::new(&stream)) else { continue };
                let mut requests = requests.lock().unwrap();
                requests.push(request.clone());

                // A client may hang up as soon as it has the status.
                let _ = stream.write_all(&respond(requests.len(), &request.target));
            }
        });
        server
    }

    /// Returns the requests so far. Each is recorded before its response is sent.
    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }
}

/// Returns a response that closes its connection. Headers may follow the status, each after `\r\n`.
pub fn response(status: impl Display, body: impl Display) -> Vec<u8> {
    let body = body.to_string();
    let headers = format!("Connection: close\r\nContent-Length: {}", body.len());
    format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}").into_bytes()
}
