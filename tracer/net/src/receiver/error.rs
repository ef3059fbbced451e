//! Receiver startup and shutdown errors, with suggested fixes.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Failure to start the receiver or to finalize its file.
#[derive(Debug, thiserror::Error)]
pub enum ReceiverError {
    /// The address is already in use.
    #[error(
        "{address} is already in use (perhaps by a collector or Jaeger): stop that program, or \
         listen on another port; port 0 picks a free one"
    )]
    PortTaken {
        /// The listen address.
        address: SocketAddr,
    },
    /// Binding the address failed.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The listen address.
        address: SocketAddr,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The output file already exists.
    #[error("{} already exists: choose another name, or remove it", .0.display())]
    OutputExists(PathBuf),
    /// Another recorder writes the same file.
    #[error("{} is being written by another recorder: choose another name", .0.display())]
    OutputInUse(PathBuf),
    /// The name of the active file is taken by one that cannot be continued.
    #[error("{} already exists, and is no recording to continue: rename or remove it", .0.display())]
    OutputLeft(PathBuf),
    /// The file cannot be written or finalized.
    #[error("{}: {source}; check that the directory exists and is writable, and that the disk is not full", path.display())]
    Output {
        /// The file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The writer thread panicked, which is a bug in this crate.
    #[error("the writer thread crashed; all acknowledged spans are in the .part file")]
    WriterEnded,
}
