//! Apply skips invalid entries identically on every peer and continues with the next ones.

use super::*;
use crate::engine::{MAX_KEY_BYTES, MemoryEngine};
use crate::ids::StoreId;
use crate::peer_storage::{PeerStorage, load_apply_state};
use crate::region::{PeerMeta, RegionEpoch};
use crate::request::Mutation;
use crate::request::admin::{Split, SplitPiece};

const EPOCH: RegionEpoch = RegionEpoch { conf_ver: 1, version: 1 };

/// A store with one region that covers all keys.
fn engine() -> MemoryEngine {
    let peers = vec![PeerMeta { id: 1, store_id: 1, ..PeerMeta::default() }];
    let region = Region { id: 1, epoch: EPOCH, peers, ..Region::default() };
    let (engine, mut batch) = (MemoryEngine::new(), WriteBatch::new());
    PeerStorage::<MemoryEngine>::bootstrap(&mut batch, &region);
    engine.write(&batch, Durability::Synced).unwrap();
    engine
}

fn write(key: &[u8], origin: CommandOrigin) -> LogCommand {
    let mutations = vec![Mutation { key: key.to_vec(), value: Some(b"1".to_vec()) }];
    LogCommand { epoch: EPOCH, mutations, origin: origin as i32, ..LogCommand::default() }
}

fn admin(admin: AdminCommand, origin: CommandOrigin) -> LogCommand {
    let admin = Some(admin);
    LogCommand { epoch: EPOCH, admin, origin: origin as i32, ..LogCommand::default() }
}

/// Applies the commands as one task and returns their results.
fn applied(engine: &MemoryEngine, commands: &[LogCommand]) -> Vec<Result<(), Error>> {
    let entry = |(index, command): (u64, &LogCommand)| Entry {
        index,
        term: 6,
        data: command.encode_to_vec().into(),
        ..Entry::default()
    };
    let work = ApplyWork::Entries((6..).zip(commands).map(entry).collect());
    let (region_id, peer_id, rules) = (RegionId(1), PeerId(1), Rules::ALL_ON);
    let done = apply(engine, ApplyTask { region_id, peer_id, work, rules }).expect("it goes on");
    done.expect("a result").results.into_iter().map(|applied| applied.result).collect()
}

#[test]
fn write_with_overlong_key_is_skipped_atomically() {
    let engine = engine();
    let mut long = write(b"a", CommandOrigin::Unspecified);
    long.mutations.extend(write(&[b'k'; MAX_KEY_BYTES + 1], CommandOrigin::Unspecified).mutations);
    let results = applied(&engine, &[long, write(b"b", CommandOrigin::Client)]);
    assert!(matches!(&results[0], Err(Error::Engine(_))) && results[1].is_ok(), "{results:?}");
    assert_eq!(engine.get(Family::Data, b"a").unwrap(), None);
    assert!(engine.get(Family::Data, b"b").unwrap().is_some());
}

#[test]
fn entries_overtaken_by_flashback_are_skipped() {
    let engine = engine();
    let set = |on| admin(AdminCommand::SetFlashback(on), CommandOrigin::Unspecified);
    let piece = SplitPiece { split_key: b"m".to_vec(), region_id: 2, peer_ids: vec![21] };
    let split = AdminCommand::Split(Split { pieces: vec![piece], right_derive: false });
    let results = applied(
        &engine,
        &[
            write(b"before", CommandOrigin::Client),
            set(true),
            write(b"late", CommandOrigin::Client),
            // Version 0.1.0 applied such an entry, perhaps not yet on all stores.
            write(b"of 0.1.0", CommandOrigin::Unspecified),
            admin(split.clone(), CommandOrigin::Client),
            write(b"ours", CommandOrigin::Flashback),
            set(false),
            write(b"too late", CommandOrigin::Flashback),
            set(true),
            admin(split, CommandOrigin::Flashback),
        ],
    );
    let region = RegionId(1);
    let in_progress = Err(Error::FlashbackInProgress(region));
    let not_prepared = Err(Error::FlashbackNotPrepared(region));
    let expected = [
        Ok(()),
        Ok(()),
        in_progress.clone(),
        Ok(()),
        in_progress,
        Ok(()),
        Ok(()),
        not_prepared,
        Ok(()),
        Ok(()),
    ];
    assert_eq!(results, expected);
    for (key, is_there) in
        [("before", true), ("late", false), ("of 0.1.0", true), ("ours", true), ("too late", false)]
    {
        let found = engine.get(Family::Data, key.as_bytes()).unwrap();
        assert_eq!(found.is_some(), is_there, "{key}");
    }
    for id in [1, 2] {
        let part = load_region(&engine, RegionId(id)).unwrap().region;
        assert!(part.is_in_flashback && part.peer_on(StoreId(1)).is_some(), "{part:?}");
    }
}

fn task(data: Vec<u8>) -> ApplyTask {
    let entry = Entry { index: 7, term: 6, data: data.into(), ..Entry::default() };
    let work = ApplyWork::Entries(vec![entry]);
    ApplyTask { region_id: RegionId(1), peer_id: PeerId(1), work, rules: Rules::ALL_ON }
}

#[test]
fn entries_after_a_snapshot_are_not_treated_as_covered() {
    for (applied_index, is_in_it) in [(7, true), (6, false)] {
        let (engine, mut batch) = (engine_without_log(), WriteBatch::new());
        let state = load_region(&engine, RegionId(1)).unwrap();
        let applying = Some(ApplyState { applied_index, applied_term: 6 });
        put_region_state(&RegionState { applying, ..state }, &mut batch);
        engine.write(&batch, Durability::Synced).unwrap();
        let applied = apply(&engine, task(Vec::new()));
        assert_eq!(matches!(applied, Ok(None)), is_in_it, "{applied:?}");
        assert_eq!(matches!(applied, Err(Error::Engine(_))), !is_in_it, "{applied:?}");
    }
}

/// An engine with only the region state, at version 2.
fn engine_without_log() -> MemoryEngine {
    let epoch = RegionEpoch { conf_ver: 1, version: 2 };
    let peers = vec![PeerMeta { id: 1, ..PeerMeta::default() }];
    let region = Region { id: 1, epoch, peers, ..Region::default() };
    let (engine, mut batch) = (MemoryEngine::new(), WriteBatch::new());
    put_region_state(&RegionState::normal(region), &mut batch);
    engine.write(&batch, Durability::Synced).unwrap();
    engine
}

fn command(version: u64) -> Vec<u8> {
    let mutation = Mutation { key: b"k".to_vec(), value: Some(b"v".to_vec()) };
    let epoch = RegionEpoch { conf_ver: 1, version };
    LogCommand { epoch, mutations: vec![mutation], ..LogCommand::default() }.encode_to_vec()
}

#[test]
fn corrupt_entry_is_not_skipped() {
    let engine = engine_without_log();
    let error = apply(&engine, task(vec![0xff; 3])).expect_err("damage");
    assert!(error.to_string().contains("entry 7 of term 6"), "{error}");
    assert_eq!(load_apply_state(&engine.snapshot(), RegionId(1)).unwrap(), None);
}

#[test]
fn entry_of_another_epoch_is_a_no_op() {
    let engine = engine_without_log();
    let result = apply(&engine, task(command(1))).unwrap().unwrap();
    assert!(matches!(result.results[0].result, Err(Error::EpochNotMatch { .. })));
    assert_eq!((result.applied_index, result.applied_term), (7, 6));
    assert_eq!(engine.get(Family::Data, b"k").unwrap(), None);
    let result = apply(&engine, task(command(2))).unwrap().unwrap();
    assert_eq!(result.results[0].result, Ok(()));
    assert_eq!(engine.get(Family::Data, b"k").unwrap().as_deref(), Some(&b"v"[..]));
}
