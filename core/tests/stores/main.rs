//! Tests of real stores on threads and RocksDB, of the released API and of `READ_PATH.md`.

mod broken_store;
#[cfg(feature = "rocksdb")]
mod driver;
#[cfg(feature = "rocksdb")]
mod emptied_store;
#[cfg(feature = "rocksdb")]
mod engine_reads;
#[path = "../folder/mod.rs"]
mod folder;
#[cfg(feature = "rocksdb")]
mod invalid_requests;
mod membership;
mod read_path;
#[cfg(feature = "rocksdb")]
mod soak;
#[cfg(feature = "rocksdb")]
mod stored_data;
#[path = "../walk/mod.rs"]
mod walk;
