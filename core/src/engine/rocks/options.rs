//! RocksDB options, tuned for small values, several stores per process and fast open and close.

use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType, DBRecoveryMode,
    DataBlockIndexType, Env, LogLevel, Options,
};

use super::super::{EngineError, Family};

/// A RocksDB block cache. Clones share it, so several engines can use one.
#[derive(Clone)]
pub struct BlockCache(Cache);

impl BlockCache {
    /// Creates a cache with a capacity of `bytes`.
    pub fn new(bytes: usize) -> Self {
        // HyperClockCache is lock-free, which matters with many reading threads.
        BlockCache(Cache::new_hyper_clock_cache(bytes, 0))
    }

    /// The current usage, in bytes.
    pub fn used_bytes(&self) -> usize {
        self.0.get_usage()
    }
}

impl std::fmt::Debug for BlockCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BlockCache({} bytes used)", self.used_bytes())
    }
}

/// Options for opening a [`RocksEngine`](super::RocksEngine). Clones share the block cache and any
/// in-memory files.
#[derive(Clone)]
pub struct RocksOptions {
    /// The block cache. Pass the same one to several engines to share it.
    pub block_cache: BlockCache,
    /// Memtable size, in bytes. A column family may have two memtables; those of the state family
    /// are smaller.
    pub write_buffer_bytes: usize,
    /// The in-memory file system, if any.
    memory: Option<Env>,
}

impl Default for RocksOptions {
    fn default() -> Self {
        RocksOptions {
            block_cache: BlockCache::new(32 << 20),
            write_buffer_bytes: 8 << 20,
            memory: None,
        }
    }
}

impl RocksOptions {
    /// Default options with a shared block cache.
    pub fn sharing(block_cache: BlockCache) -> Self {
        RocksOptions { block_cache, ..RocksOptions::default() }
    }

    /// Options with an in-memory file system that lives as long as they or a clone do.
    ///
    /// It holds one engine, whose path is used only in messages. Reopening with the same options
    /// finds the earlier data.
    pub fn in_memory() -> Result<Self, EngineError> {
        let memory = Env::mem_env().map_err(|error| EngineError::Io {
            path: "memory".into(),
            place: "making files in memory".to_owned(),
            detail: error.into_string(),
        })?;
        Ok(RocksOptions { memory: Some(memory), ..RocksOptions::default() })
    }

    /// Whether the files are in memory.
    pub fn is_in_memory(&self) -> bool {
        self.memory.is_some()
    }

    /// Database-wide options.
    pub(super) fn database(&self) -> Options {
        let mut options = Options::default();
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        if let Some(memory) = &self.memory {
            options.set_env(memory);
        }
        // A torn tail was never acknowledged and may be dropped. Corruption before intact records
        // must fail, because it could lose a vote; RocksDB's default would silently stop there.
        options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
        // The state family flushes rarely and would otherwise keep old WAL files alive.
        options.set_max_total_wal_size(64 << 20);
        options.set_max_background_jobs(2);
        options.set_max_open_files(256);
        options.set_skip_stats_update_on_db_open(true);
        options.set_stats_dump_period_sec(0);
        options.set_keep_log_file_num(2);
        options.set_max_log_file_size(1 << 20);
        options.set_log_level(LogLevel::Warn);
        options
    }

    /// The three column families. User data is in RocksDB's default family.
    pub(super) fn families(&self) -> Vec<ColumnFamilyDescriptor> {
        Family::ALL
            .into_iter()
            .map(|family| match family {
                Family::Raft => ColumnFamilyDescriptor::new(family.name(), self.raft()),
                Family::State => ColumnFamilyDescriptor::new(family.name(), self.state()),
                Family::Data => {
                    ColumnFamilyDescriptor::new(rocksdb::DEFAULT_COLUMN_FAMILY_NAME, self.data())
                }
            })
            .collect()
    }

    /// The log is written once and read sequentially or not at all, so it has no filters.
    fn raft(&self) -> Options {
        self.family(self.write_buffer_bytes, &self.blocks())
    }

    /// A few keys that are overwritten constantly.
    fn state(&self) -> Options {
        self.family(self.write_buffer_bytes / 4, &self.blocks())
    }

    /// Point lookups, many of them for missing keys.
    fn data(&self) -> Options {
        let mut blocks = self.blocks();
        blocks.set_bloom_filter(10.0, false);
        blocks.set_data_block_index_type(DataBlockIndexType::BinaryAndHash);
        let mut options = self.family(self.write_buffer_bytes, &blocks);
        options.set_memtable_prefix_bloom_ratio(0.05);
        options.set_memtable_whole_key_filtering(true);
        options
    }

    fn blocks(&self) -> BlockBasedOptions {
        let mut blocks = BlockBasedOptions::default();
        blocks.set_block_cache(&self.block_cache.0);
        // Charge index and filter blocks to the cache, so that its capacity bounds them too.
        blocks.set_cache_index_and_filter_blocks(true);
        blocks.set_pin_l0_filter_and_index_blocks_in_cache(true);
        blocks
    }

    fn family(&self, write_buffer_bytes: usize, blocks: &BlockBasedOptions) -> Options {
        let mut options = Options::default();
        options.set_block_based_table_factory(blocks);
        options.set_write_buffer_size(write_buffer_bytes);
        options.set_max_write_buffer_number(2);
        // No compression library is compiled in: values are small, and each one costs build time.
        options.set_compression_type(DBCompressionType::None);
        options
    }
}

impl std::fmt::Debug for RocksOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RocksOptions")
            .field("block_cache", &self.block_cache)
            .field("write_buffer_bytes", &self.write_buffer_bytes)
            .field("in_memory", &self.is_in_memory())
            .finish()
    }
}
