//! The flight recorder inside real hosts: beside a logger, in an axum router, and on many threads.

mod guide;
mod logger;
mod stress;
mod unchanged;
mod web;
