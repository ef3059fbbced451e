//! Warns when RocksDB is about to be compiled the slow way.

use std::env;

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo:rerun-if-env-changed=ROCKSDB_COMPILE");
    let is_set = |name: &str| env::var_os(name).is_some();
    if is_set("CARGO_FEATURE_ROCKSDB") && !is_set("ROCKSDB_LIB_DIR") && !is_set("ROCKSDB_COMPILE") {
        println!(
            "cargo:warning=RocksDB is being compiled for this target directory, which takes about 40 \
             minutes on two cores. In a clone of raftlens, eval \"$(make -s env)\" lets cargo \
             use one that all clones share and that is compiled in about 4."
        );
    }
}
