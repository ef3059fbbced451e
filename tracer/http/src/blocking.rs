//! The blocking client: timeouts, redirects, basic authentication, and retries when throttled.
//!
//! Its I/O runs on a private thread, so it notices closed idle connections and needs no runtime
//! from the caller.

use std::io::{self, Read};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http_body_util::BodyExt as _;
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    ACCEPT, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, LOCATION,
    RETRY_AFTER,
};
use hyper::{Method, Request, Response, StatusCode};
use percent_encoding::percent_decode_str;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use url::Url;

use crate::{Client, Error, Options, retry_after};

/// Redirect limit, as in Go's `net/http`.
const MAX_REDIRECTS: usize = 10;
/// Retries of a throttled request. Without `Retry-After` the delays add up to 16 s.
const MAX_RETRIES: u32 = 6;
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(250);
/// Upper bound on `Retry-After`: a user is waiting for the command.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

/// A blocking client with a connection pool.
#[derive(Debug)]
pub struct BlockingClient {
    client: Client,
    io: Arc<IoThread>,
    stays_on_host: bool,
}

/// A runtime on its own thread, which exits when this is dropped.
#[derive(Debug)]
struct IoThread {
    runtime: Handle,
    timeout: Duration,
    _stop: oneshot::Sender<()>,
}

impl IoThread {
    fn start(timeout: Duration) -> io::Result<IoThread> {
        let (stop, stopped) = oneshot::channel();
        let (started, handle) = mpsc::channel();
        thread::Builder::new().name("raftlens-http".to_owned()).spawn(move || {
            match Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => {
                    let _ = started.send(Ok(runtime.handle().clone()));
                    let _ = runtime.block_on(stopped);
                }
                Err(error) => drop(started.send(Err(error))),
            }
        })?;
        Ok(IoThread { runtime: handle.recv().map_err(io::Error::other)??, timeout, _stop: stop })
    }

    /// Runs a future on the thread and waits for it, at most for the timeout.
    fn run<F>(&self, future: F) -> Result<F::Output, Error>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (done, result) = mpsc::channel();
        let timeout = self.timeout;
        self.runtime.spawn(async move {
            let _ = done.send(tokio::time::timeout(timeout, future).await);
        });
        let result = result.recv().map_err(|_| Error::Request("the I/O task panicked".into()))?;
        result.map_err(|_| Error::Timeout(timeout))
    }
}

impl BlockingClient {
    /// Creates a client without connecting. `timeout` applies to the response head and to each read
    /// of the body.
    ///
    /// # Errors
    ///
    /// [`Error`] if the certificates cannot be loaded or the I/O thread cannot be started.
    pub fn new(options: &Options, timeout: Duration) -> Result<BlockingClient, Error> {
        let client = Client::new(options)?;
        let io = IoThread::start(timeout)
            .map_err(|error| Error::Connect(format!("cannot start the I/O thread: {error}")))?;
        Ok(BlockingClient { client, io: Arc::new(io), stays_on_host: false })
    }

    /// Makes a redirect to another host an error.
    #[must_use]
    pub fn staying_on_host(self) -> BlockingClient {
        BlockingClient { stays_on_host: true, ..self }
    }

    /// Sends a request and follows redirects. A user and password in the URI become basic
    /// authentication. Credentials are never sent to another origin.
    ///
    /// # Errors
    ///
    /// [`Error`] if there is no response; an error status is a response.
    pub fn send(&self, mut request: Request<Bytes>) -> Result<Response<Body>, Error> {
        let invalid = |error: &dyn std::error::Error| Error::Request(format!("bad URL: {error}"));
        let mut url = Url::parse(&request.uri().to_string()).map_err(|error| invalid(&error))?;
        for _ in 0..=MAX_REDIRECTS {
            if let Some(credentials) = take_credentials(&mut url) {
                request.headers_mut().entry(AUTHORIZATION).or_insert(credentials);
            }
            *request.uri_mut() = url.as_str().parse().map_err(|error| invalid(&error))?;
            let (client, copy) = (self.client.clone(), request.clone());
            let response = self.io.run(async move { client.send(copy).await })??;
            let Some(next) = redirect(&url, request.method(), &response) else {
                return Ok(response.map(|incoming| Body {
                    io: Arc::clone(&self.io),
                    incoming: Some(incoming),
                    chunk: Bytes::new(),
                    trailers: HeaderMap::new(),
                }));
            };
            let is_refused = self.stays_on_host && next.host() != url.host();
            if is_refused || (next.scheme() == "https") != self.client.is_tls() {
                let origin = next.origin().ascii_serialization();
                return Err(Error::Request(format!("redirected to {origin}; use that address")));
            }
            if next.origin() != url.origin() {
                let mut all = std::mem::take(request.headers_mut());
                for name in [ACCEPT, CONTENT_ENCODING, CONTENT_TYPE] {
                    request.headers_mut().extend(all.remove(&name).map(|value| (name, value)));
                }
            }
            url = next;
        }
        Err(Error::Request("too many redirects".to_owned()))
    }

    /// Like [`send`](Self::send), but retries with exponential backoff on status 429, and on 503
    /// with `Retry-After`. The request must be idempotent.
    ///
    /// # Errors
    ///
    /// Same as [`send`](Self::send).
    pub fn send_with_retries(&self, request: Request<Bytes>) -> Result<Response<Body>, Error> {
        for retry in 0..MAX_RETRIES {
            let response = self.send(request.clone())?;
            match response.status() {
                StatusCode::TOO_MANY_REQUESTS => {}
                StatusCode::SERVICE_UNAVAILABLE if response.headers().contains_key(RETRY_AFTER) => {
                }
                _ => return Ok(response),
            }
            let requested = retry_after(response.headers(), SystemTime::now()).unwrap_or_default();
            drop(response);
            thread::sleep(requested.max(FIRST_RETRY_DELAY * (1 << retry)).min(MAX_RETRY_DELAY));
        }
        self.send(request)
    }
}

/// Removes the user and password from a URL and returns them as an `Authorization` value.
fn take_credentials(url: &mut Url) -> Option<HeaderValue> {
    if url.username().is_empty() && url.password().is_none() {
        return None;
    }
    let pair = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    // Neither call fails for a URL with a host.
    let _ = (url.set_username(""), url.set_password(None));
    let encoded = BASE64_STANDARD.encode(percent_decode_str(&pair).collect::<Vec<u8>>());
    let mut value = HeaderValue::try_from(format!("Basic {encoded}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// The target of a redirect that preserves the method and the body.
fn redirect(from: &Url, method: &Method, response: &Response<Incoming>) -> Option<Url> {
    let status = response.status().as_u16();
    let is_followed = matches!(status, 307 | 308) || matches!(status, 301..=303) && method == "GET";
    let location = response.headers().get(LOCATION).filter(|_| is_followed)?;
    let target = from.join(location.to_str().ok()?).ok()?;
    matches!(target.scheme(), "http" | "https").then_some(target)
}

/// A streaming response body. A read that exceeds the timeout fails with
/// [`io::ErrorKind::TimedOut`].
#[derive(Debug)]
pub struct Body {
    io: Arc<IoThread>,
    /// `None` after a timeout.
    incoming: Option<Incoming>,
    /// Received bytes not yet read.
    chunk: Bytes,
    trailers: HeaderMap,
}

impl Body {
    /// Returns the trailers, once the body has been read to its end.
    pub fn trailers(&self) -> &HeaderMap {
        &self.trailers
    }
}

impl Read for Body {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let mut incoming = self.incoming.take().ok_or(io::ErrorKind::TimedOut)?;
            let next = self.io.run(async move { (incoming.frame().await, incoming) });
            let (frame, incoming) =
                next.map_err(|error| io::Error::new(io::ErrorKind::TimedOut, error))?;
            self.incoming = Some(incoming);
            let Some(frame) = frame else { return Ok(0) };
            match frame.map_err(io::Error::other)?.into_data() {
                Ok(data) => self.chunk = data,
                Err(frame) => self.trailers.extend(frame.into_trailers().unwrap_or_default()),
            }
        }
        let count = buffer.len().min(self.chunk.len());
        buffer[..count].copy_from_slice(&self.chunk.split_to(count));
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::{SocketAddr, TcpListener};

    use super::*;

    /// Sends one response per connection, and returns the request heads.
    fn serve(responses: Vec<String>) -> (SocketAddr, thread::JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let respond = move |response: String| {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            write!(stream, "HTTP/1.1 {response}\r\nConnection: close\r\n\r\nbody").unwrap();
            head.join("\n")
        };
        (address, thread::spawn(move || responses.into_iter().map(respond).collect()))
    }

    fn get(url: &str, timeout_ms: u64) -> Result<Response<Body>, Error> {
        let client = BlockingClient::new(&Options::default(), Duration::from_millis(timeout_ms))?;
        let request = Request::get(url).header("x-api-key", "k3y").body(Bytes::new()).unwrap();
        client.send_with_retries(request)
    }

    #[test]
    fn credentials_follow_redirects_only_within_the_origin() {
        let (other, other_heads) = serve(vec!["200 OK".to_owned()]);
        let (first, heads) = serve(vec![
            "429 Too Many Requests".to_owned(),
            "302 Found\r\nLocation: /moved".to_owned(),
            format!("307 Moved\r\nLocation: http://{other}/away"),
        ]);
        let response = get(&format!("http://ann:p%40ss@{first}/"), 20_000).unwrap();
        assert_eq!(io::read_to_string(response.into_body()).unwrap(), "body");
        let heads = heads.join().unwrap();
        assert!(heads[2].starts_with("GET /moved "), "{heads:?}");
        for head in heads {
            assert!(head.contains("Basic YW5uOnBAc3M=") && head.contains("k3y"), "{head}");
        }
        let head = &other_heads.join().unwrap()[0];
        assert!(!head.contains("Basic") && !head.contains("k3y"), "{head}");
    }

    #[test]
    fn a_silent_server_times_out() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let result = get(&format!("http://{}/", listener.local_addr().unwrap()), 50);
        assert!(matches!(result, Err(Error::Timeout(_))), "{result:?}");
    }
}
