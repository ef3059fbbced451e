//! Injects faults into real three-member clusters on loopback, and runs `raftlens slow` on what they
//! logged. `make test-stores` installs Consul and NATS, and runs it.
//!
//! `RAFTLENS_VAULT`, `RAFTLENS_NOMAD`, `RAFTLENS_CONSUL` and `RAFTLENS_NATS` name the binaries;
//! `RAFTLENS_STORES_KEEP=DIR` keeps the logs in an absolute, empty directory.

// A panic in a helper fails its test.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod hashicorp;
mod nats;
mod servers;
