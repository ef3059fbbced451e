//! A TCP proxy between a cluster member and its peers, which can delay or drop traffic.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The proxy of one member.
pub(crate) struct Proxy {
    pub(crate) port: u16,
    /// The added one-way delay, in milliseconds.
    delay_ms: Arc<AtomicU64>,
    /// Whether the member is partitioned.
    is_cut: Arc<AtomicBool>,
    /// The accepted connections.
    open: Arc<Mutex<Vec<TcpStream>>>,
}

impl Proxy {
    /// Starts forwarding to a loopback port.
    pub(crate) fn start(to: u16) -> io::Result<Proxy> {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        let port = listener.local_addr()?.port();
        let delay_ms = Arc::new(AtomicU64::new(0));
        let shared = Arc::clone(&delay_ms);
        let (is_cut, open) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::new(Vec::new())));
        let (cut, kept) = (Arc::clone(&is_cut), Arc::clone(&open));
        thread::spawn(move || {
            for incoming in listener.incoming().flatten() {
                if cut.load(Ordering::Relaxed) {
                    continue;
                }
                let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
                kept.extend(incoming.try_clone());
                drop(kept);
                let Ok(outgoing) = TcpStream::connect(("127.0.0.1", to)) else { continue };
                for (from, to) in [(&incoming, &outgoing), (&outgoing, &incoming)] {
                    if let (Ok(from), Ok(to)) = (from.try_clone(), to.try_clone()) {
                        pass_on(from, to, Arc::clone(&shared));
                    }
                }
            }
        });
        Ok(Proxy { port, delay_ms, is_cut, open })
    }

    /// Starts or ends a partition.
    pub(crate) fn cut(&self, is_cut: bool) {
        self.is_cut.store(is_cut, Ordering::Relaxed);
    }

    /// Closes all connections; the peers reconnect unless partitioned.
    pub(crate) fn hang_up(&self) {
        for stream in self.open.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    /// Sets the delay in each direction.
    pub(crate) fn delay(&self, delay: Duration) {
        let ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        self.delay_ms.store(ms, Ordering::Relaxed);
    }
}

/// Forwards one direction. One thread reads and timestamps the data, and another writes it when it
/// is due.
fn pass_on(mut from: TcpStream, to: TcpStream, delay_ms: Arc<AtomicU64>) {
    let (sender, receiver): (Sender<(Instant, Vec<u8>)>, _) = mpsc::channel();
    let _ = to.set_nodelay(true);
    thread::spawn(move || write_late(&receiver, to));
    thread::spawn(move || {
        let mut bytes = vec![0; 64 * 1024];
        loop {
            let count = match from.read(&mut bytes) {
                Ok(0) => break,
                Ok(count) => count,
                Err(_) => break,
            };
            let delay = Duration::from_millis(delay_ms.load(Ordering::Relaxed));
            if sender.send((Instant::now() + delay, bytes[..count].to_vec())).is_err() {
                break;
            }
        }
        let _ = from.shutdown(Shutdown::Both);
    });
}

fn write_late(pieces: &Receiver<(Instant, Vec<u8>)>, mut to: TcpStream) {
    for (due, bytes) in pieces {
        thread::sleep(due.saturating_duration_since(Instant::now()));
        if to.write_all(&bytes).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}
