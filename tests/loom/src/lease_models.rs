//! The models of the leader lease: what a reader may conclude from what it sees.

use std::time::Duration;

use loom::sync::Arc;
use loom::sync::atomic::{AtomicU64, Ordering};
use loom::thread;

use crate::clock::Instant;
use crate::lease::Lease;
use crate::lease::remote::RemoteLease;
use crate::lease::state::{LeaseState, RenewedBy};
use crate::runner::{Expected, Model};

const LEASE: Duration = Duration::from_nanos(900);
/// Within the first lease, which is renewed at zero.
const NOW: Instant = Instant::from_ns(500);
/// Within the second lease, which is renewed at `NOW`, and after the first.
const LATER: Instant = Instant::from_ns(1000);

/// A data version that only another leader, or the peer's removal, can have written.
const FOREIGN: u64 = 2;

pub(crate) const MODELS: [Model; 8] = [
    ("an ended lease lets no later reader through", Expected::Holds, ended_before_written),
    ("  if it ends after the write", Expected::Fails, ended_after_written),
    ("a suspect lease lets no later reader through", Expected::Holds, suspected_before_sent),
    ("a renewal revives no lease that was ended", Expected::Holds, renewed_after_split),
    ("  if readers keep the same lease", Expected::Fails, revived_after_split),
    ("a reader sees one bound or the next", Expected::Holds, renewed_while_inspected),
    ("one reader asks for a renewal", Expected::Holds, one_claim),
    ("a renewal is asked for again", Expected::Holds, claim_after_renewal),
];

/// A valid lease and its remote copy.
fn leased() -> (Lease, RemoteLease) {
    let mut lease = Lease::new(LEASE);
    lease.renew(Instant::from_ns(0), RenewedBy::Election);
    let remote = lease.maybe_new_remote_lease(1).expect("a valid lease has a remote one");
    (lease, remote)
}

/// The reader of rule S1: snapshot, clock, lease. As in an engine, taking the snapshot synchronizes
/// with the writes that it contains.
fn read(data: &AtomicU64, remote: &RemoteLease, now: Instant) -> Option<u64> {
    let snapshot = data.load(Ordering::Acquire);
    (remote.inspect(now) == LeaseState::Valid).then_some(snapshot)
}

/// Two readers that return stale data if the lease admits them. A read that starts after another
/// leader's write was acknowledged sees that write, so it is covered too.
fn two_readers(remote: &RemoteLease, data: &Arc<AtomicU64>) -> [thread::JoinHandle<()>; 2] {
    std::array::from_fn(|_| {
        let (remote, data) = (remote.clone(), Arc::clone(data));
        thread::spawn(move || {
            let answer = read(&data, &remote, NOW);
            assert_ne!(answer, Some(FOREIGN), "an answer from beyond the lease");
        })
    })
}

fn ended(wrong_order: bool, end: fn(&mut Lease)) {
    let (mut lease, remote) = leased();
    let data = Arc::new(AtomicU64::new(1));
    let readers = two_readers(&remote, &data);
    if !wrong_order {
        end(&mut lease);
    }
    // This may happen only after the lease has expired: another leader's write, or the deletion of
    // a removed peer's range.
    data.store(FOREIGN, Ordering::Release);
    if wrong_order {
        end(&mut lease);
    }
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
}

/// Rules L7, L8, S4.
fn ended_before_written() {
    ended(false, Lease::expire);
}

fn ended_after_written() {
    ended(true, Lease::expire);
}

/// Rule L6: the lease becomes suspect before `MsgTimeoutNow` is sent.
fn suspected_before_sent() {
    ended(false, |lease| lease.suspect(NOW));
}

/// Rules L10, M4: a split is applied, the remote lease is expired, and the leader renews its lease
/// for the remaining range. The old lease must not admit a reader that has seen the split.
fn renewed_after_split() {
    let (mut lease, remote) = leased();
    let epoch = Arc::new(AtomicU64::new(1));
    let readers = two_readers_of_the_old_epoch(&remote, &epoch);
    lease.expire_remote_lease();
    epoch.store(2, Ordering::Release);
    lease.renew(NOW, RenewedBy::Write);
    let renewed = lease.maybe_new_remote_lease(1).expect("a new one");
    assert_eq!(renewed.inspect(LATER), LeaseState::Valid);
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
}

fn revived_after_split() {
    let (_, remote) = leased();
    let epoch = Arc::new(AtomicU64::new(1));
    let readers = two_readers_of_the_old_epoch(&remote, &epoch);
    remote.expire();
    epoch.store(2, Ordering::Release);
    remote.renew(NOW + LEASE, RenewedBy::Write);
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
}

fn two_readers_of_the_old_epoch(
    remote: &RemoteLease,
    epoch: &Arc<AtomicU64>,
) -> [thread::JoinHandle<()>; 2] {
    std::array::from_fn(|_| {
        let (remote, epoch) = (remote.clone(), Arc::clone(epoch));
        thread::spawn(move || {
            let is_split = epoch.load(Ordering::Acquire) == 2;
            let is_valid = remote.inspect(NOW) == LeaseState::Valid;
            assert!(!(is_split && is_valid), "the lease of the old epoch lets a reader through");
        })
    })
}

/// A renewal concurrent with readers. None sees a spurious expiry or an overlong lease, and one
/// that has seen the new bound never sees the old one again.
fn renewed_while_inspected() {
    let (mut lease, remote) = leased();
    let readers: [_; 2] = std::array::from_fn(|_| {
        let remote = remote.clone();
        thread::spawn(move || {
            assert_eq!(remote.inspect(NOW), LeaseState::Valid, "valid by either bound");
            let first = remote.inspect(LATER);
            let second = remote.inspect(LATER);
            let went_back = first == LeaseState::Valid && second != LeaseState::Valid;
            assert!(!went_back, "a renewal is forgotten");
            assert_eq!(remote.inspect(LATER + LEASE), LeaseState::Expired, "beyond either bound");
        })
    });
    lease.renew(NOW, RenewedBy::Read);
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
    assert_eq!(remote.inspect(LATER), LeaseState::Valid);
}

/// Rule L17: exactly one of two readers requests the renewal of an expiring lease.
fn one_claim() {
    let (_, remote) = leased();
    let claims = Arc::new(AtomicU64::new(0));
    let readers = two_claimants(&remote, &claims);
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
    assert_eq!(claims.load(Ordering::Relaxed), 1);
}

/// A renewal concurrent with requests for it. It is requested at most once, and can be requested
/// again if the renewed lease also expires soon.
fn claim_after_renewal() {
    let (mut lease, remote) = leased();
    assert!(remote.claims_renewal(NOW, 1000), "the first one");
    let claims = Arc::new(AtomicU64::new(0));
    let readers = two_claimants(&remote, &claims);
    // The renewal is small but is published, because a reader requested it.
    lease.renew(Instant::from_ns(1), RenewedBy::Read);
    readers.into_iter().for_each(|reader| reader.join().expect("a reader"));
    assert!(claims.load(Ordering::Relaxed) <= 1);
    lease.renew(Instant::from_ns(2), RenewedBy::Read);
    assert!(remote.claims_renewal(NOW, 1000), "nobody can ask any more");
}

fn two_claimants(remote: &RemoteLease, claims: &Arc<AtomicU64>) -> [thread::JoinHandle<()>; 2] {
    std::array::from_fn(|_| {
        let (remote, claims) = (remote.clone(), Arc::clone(claims));
        thread::spawn(move || {
            if remote.claims_renewal(NOW, 1000) {
                claims.fetch_add(1, Ordering::Relaxed);
            }
        })
    })
}
