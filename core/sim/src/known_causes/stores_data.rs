//! Preloads a region of real stores with more values than the cache holds, or with tombstones.

use raftlens_core::{Client, Error, Mutation, ReadFrom};

/// A cache that holds little more than the index blocks of a few files.
pub(super) const SMALL_CACHE_BYTES: usize = 256 << 10;
/// The size of one engine block.
const VALUE_BYTES: usize = 4096;
/// Extra values that push the others out of the memtables: twice what an engine keeps in memory.
const FLUSH_PADDING: usize = 4_096;
/// Number of keys per write.
const VALUES_PER_WRITE: usize = 128;
const DELETES_PER_WRITE: usize = 2_000;

/// A key in the first region that scans pass and clients do not write.
fn key(count: usize) -> Vec<u8> {
    format!("3{count:07}").into_bytes()
}

/// Writes `count` values of one block each.
pub(super) async fn write_values(client: &Client, count: usize) -> Result<(), Error> {
    let value = || Some(vec![b'.'; VALUE_BYTES]);
    let values =
        (0..count + FLUSH_PADDING).map(|count| Mutation { key: key(count), value: value() });
    write(client, values.collect(), VALUES_PER_WRITE).await
}

/// Deletes `count` keys.
pub(super) async fn delete_keys(client: &Client, count: usize) -> Result<(), Error> {
    let deleted = (0..count).map(|count| Mutation { key: key(count), value: None });
    write(client, deleted.collect(), DELETES_PER_WRITE).await
}

async fn write(client: &Client, all: Vec<Mutation>, at_once: usize) -> Result<(), Error> {
    for part in all.chunks(at_once) {
        let (kv, ctx) = client.context(&key(0), ReadFrom::Leader)?;
        kv.write(ctx, part.to_vec()).await?;
    }
    Ok(())
}
