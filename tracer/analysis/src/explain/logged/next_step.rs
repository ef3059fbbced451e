//! What to do next, in the terms of the store whose log it is.

use super::Logged;
use super::next_step_databases::{COCKROACH, KINE, KUDU};
use super::next_step_tidb::TIDB;
use crate::explain::Cause;

/// For each cause, what to look at and what to change in etcd.
const ETCD: &[(Cause, &str)] = &[
    (
        Cause::DiskSync,
        "look at etcd_disk_wal_fsync_duration_seconds and etcd_disk_backend_commit_duration_seconds of \
         that node: 99 % should be below 10 ms and 25 ms. Give --wal-dir and --data-dir a disk of their \
         own, an SSD, and see who else writes to it",
    ),
    (
        Cause::RuntimeStall,
        "see whether that node had processor time: container_cpu_cfs_throttled_periods_total of its \
         container, steal time and swapping of its machine, and whether the machine was paused for a \
         snapshot or a migration",
    ),
    (
        Cause::QuorumNetwork,
        "measure the way between the named nodes: etcd_network_peer_round_trip_time_seconds, and \
         etcd_network_peer_sent_failures_total. If it is always long, --heartbeat-interval should be \
         about one round trip, and --election-timeout ten times that. Where the log says `connection refused`, nobody \
         listens there: see whether that member runs, and whether `etcdctl member list` has its address",
    ),
    (
        Cause::QuorumSlow,
        "if a member's log is missing, read all together: raftlens slow n1.log n2.log n3.log. If not, look \
         at etcd_disk_wal_fsync_duration_seconds and the processor time of the leader: \
         `etcdctl endpoint status --cluster -w table` says who leads",
    ),
    (
        Cause::ApplyLagReplica,
        "see why that node had fallen behind: compare RAFT APPLIED INDEX in `etcdctl endpoint status \
         --cluster -w table`, and look at etcd_server_slow_apply_total of that node",
    ),
    (
        Cause::ApplyLagLeader,
        "see what is slow to apply: etcd_server_slow_apply_total, \
         etcd_disk_backend_commit_duration_seconds, and large transactions",
    ),
    (
        Cause::LeaderChange,
        "see why the leader was lost: its own log, kubectl describe pod for restarts, and \
         etcd_server_leader_changes_seen_total. A client may ask again at once",
    ),
    (
        Cause::NoLeader,
        "bring a majority of the members back: `etcdctl endpoint health --cluster` says who answers, \
         etcd_server_has_leader is 0 where nobody is known to lead",
    ),
    (
        Cause::LargeRange,
        "let the client ask for less: a limit and pages, as the API server does with limit=500, or keys \
         only. `etcdctl get PREFIX --prefix --keys-only | wc -l` counts what is there",
    ),
    (
        Cause::ManyRevisions,
        "remove old revisions: --auto-compaction-mode and --auto-compaction-retention, then `etcdctl \
         defrag`, one member after the other",
    ),
    (
        Cause::Compaction,
        "compact more often and so less at a time: --auto-compaction-retention, or the API server's \
         --etcd-compaction-interval. --compaction-batch-limit (3.4 and 3.5: --experimental-compaction-batch-limit) \
         makes each step shorter",
    ),
    (
        Cause::Defragmentation,
        "defragment one member at a time, the leader last, when little is asked: it serves nobody \
         meanwhile",
    ),
    (
        Cause::SnapshotInstall,
        "see why the node had been away; --snapshot-count says how many entries it may miss before it \
         needs a snapshot",
    ),
    (
        Cause::NewVoter,
        "start the new member, or take it back: `etcdctl member remove ID`. From 3.4 on add members as \
         learners, which count for nothing yet: `etcdctl member add NAME --learner --peer-urls=URL`, and \
         `etcdctl member promote ID` once it has caught up",
    ),
    (
        Cause::Authentication,
        "let clients keep one connection and its token instead of signing in again, or know them by their \
         certificates: --client-cert-auth. A check takes about 100 ms of a processor, less with a lower --bcrypt-cost",
    ),
    (
        Cause::ForeignMember,
        "see which member is alone: `etcdctl endpoint status -w table` of each. Take it back with `etcdctl member remove \
         ID`, empty its --data-dir, add it again with `etcdctl member add`, and start it with \
         --initial-cluster-state=existing",
    ),
    (
        Cause::Certificate,
        "see when they run out: `kubeadm certs check-expiration`, or `openssl x509 -enddate -noout -in FILE` for the files of \
         --peer-cert-file and --cert-file. Renew them (`kubeadm certs renew all`) and start the members again",
    ),
    (
        Cause::DamagedData,
        "if the others have a majority, let it start anew: `etcdctl member remove ID`, empty its --data-dir, `etcdctl member \
         add NAME --peer-urls=URL`, and --initial-cluster-state=existing. If not, take a backup: `etcdutl snapshot restore \
         FILE`, with k3s `k3s server --cluster-reset --cluster-reset-restore-path=FILE`",
    ),
    (
        Cause::ClockDrift,
        "set the clocks of all members by one source: chrony or NTP. Requests are no slower for it, but leases, tokens and \
         certificates run out at the wrong time",
    ),
    (
        Cause::OutOfSpace,
        "make room: `etcdctl compact REVISION`, `etcdctl defrag` for each member, then `etcdctl alarm disarm`. \
         --quota-backend-bytes allows more, up to 8 GB; --auto-compaction-retention keeps it small",
    ),
    (
        Cause::Unknown,
        "have the steps logged: etcd 3.4 does so with --logger=zap, later ones always. Read the logs of \
         all members together",
    ),
];

/// What is so in some versions of etcd 3 alone: from one to another, both included. It is told where the version is
/// known.
const ETCD_VERSIONS: &[(Cause, [u32; 2], &str)] = &[
    (
        Cause::Compaction,
        [0, 3],
        "compact more often and so less at a time: --auto-compaction-retention, or the API server's \
         --etcd-compaction-interval",
    ),
    (
        Cause::Compaction,
        [4, 5],
        "compact more often and so less at a time: --auto-compaction-retention, or the API server's \
         --etcd-compaction-interval. --experimental-compaction-batch-limit makes each step shorter",
    ),
    (
        Cause::Compaction,
        [6, u32::MAX],
        "compact more often and so less at a time: --auto-compaction-retention, or the API server's \
         --etcd-compaction-interval. --compaction-batch-limit makes each step shorter",
    ),
    (
        Cause::NewVoter,
        [0, 3],
        "start the new member, or take it back: `etcdctl member remove ID`. Start it with the data of a snapshot, and \
         add no second one before it runs",
    ),
    (
        Cause::NewVoter,
        [4, u32::MAX],
        "start the new member, or take it back: `etcdctl member remove ID`. Add members as learners, which count for \
         nothing yet: `etcdctl member add NAME --learner --peer-urls=URL`, and `etcdctl member promote ID` once it \
         has caught up",
    ),
    (
        Cause::Unknown,
        [4, 4],
        "have the steps logged: --logger=zap. Read the logs of all members together",
    ),
    (Cause::Unknown, [5, u32::MAX], "read the logs of all members together"),
];

/// What is different for the API server of Kubernetes.
const KUBERNETES: &[(Cause, &str)] = &[
    (
        Cause::DiskSync,
        "look at the disk under the data. With etcd, etcd_disk_wal_fsync_duration_seconds should be below 10 ms for 99 % \
         of the syncs; k3s without etcd has its database in /var/lib/rancher/k3s/server/db: `iostat -x 5`. It should be an \
         SSD of its own; SD cards and network disks are too slow",
    ),
    (
        Cause::ExtensionApi,
        "`kubectl get apiservices` shows which are not available: see whether the pods behind that service run and can be \
         reached from the API server. Remove the APIService if nobody needs it: it slows down each kubectl and keeps \
         namespaces from being deleted",
    ),
    (
        Cause::StoreBusy,
        "see who asks so much: apiserver_flowcontrol_rejected_requests_total by flow_schema, and the clients that these \
         lines name. Let them watch instead of listing; --max-requests-inflight and more processors allow more. Where etcd \
         turned it away, see etcd_server_slow_apply_total and the disk there",
    ),
    (
        Cause::ResourceLimit,
        "the client limits itself, not the API server: raise its QPS and burst (--kube-api-qps and --kube-api-burst, or \
         rest.Config). kubectl asks once for each group of APIs: a newer one has a higher limit, and fewer CRDs need fewer \
         requests",
    ),
    (
        Cause::LargeRange,
        "let the client ask for less: limit=500 with pages, resourceVersion=0 to be served from the cache, one namespace, or \
         metadata only; and remove what piles up, such as old Secrets of Helm (--history-max) and events",
    ),
    (
        Cause::SlowClient,
        "see which client it was (user-agent in that line), its processor time and the network to it",
    ),
    (
        Cause::Admission,
        "see whether the webhook's pods run and can be reached from the API server: `kubectl get \
         validatingwebhookconfigurations,mutatingwebhookconfigurations`, and apiserver_admission_webhook_admission_duration_seconds. \
         A lower timeoutSeconds, and failurePolicy: Ignore where that is safe, keep it from holding others up",
    ),
    (
        Cause::StoreUnreachable,
        "see whether etcd runs there: `crictl ps -a --name etcd`, and `crictl logs ID` for why it does not, which raftlens slow \
         reads, too. If it runs, compare its address with --etcd-servers of the API server",
    ),
    (
        Cause::Unknown,
        "read its log together with those of etcd: raftlens slow kube-apiserver.log n1.log n2.log n3.log",
    ),
    (
        Cause::QuorumSlow,
        "read its log together with those of etcd: raftlens slow kube-apiserver.log n1.log n2.log n3.log. \
         etcd_request_duration_seconds of the API server says how long etcd takes",
    ),
];

/// The same for NATS JetStream, in the words of its command.
const NATS: &[(Cause, &str)] = &[
    (
        Cause::RuntimeStall,
        "see the processor time of that server: `nats server list`, and the limits of its container. JetStream wants at least \
         4 processors, and GOMEMLIMIT at 90 % of its memory. Then see how large the stream is that was asked: `nats stream \
         report`",
    ),
    (
        Cause::OutOfSpace,
        "JetStream has used up what it may, or the disk under store_dir is full: `nats server report jetstream`, `df`. Limit \
         streams with max_bytes or max_age, or raise max_memory_store and max_file_store",
    ),
    (
        Cause::ApplyLagReplica,
        "see `nats server report jetstream` for how far it is behind. If that does not get less, restart that server alone, \
         and see whether a newer version is out",
    ),
    (
        Cause::QuorumSlow,
        "see `nats server report jetstream`, which names the replicas that are behind, and the disk and the processor \
         time of those servers: NATS logs no slow disk",
    ),
    (
        Cause::QuorumNetwork,
        "see the routes between the servers: `nats server list` has their round trips, and `nats server report \
         connections` who is slow",
    ),
    (
        Cause::NoLeader,
        "see `nats server report jetstream`: a majority of the servers has to be online and current. `nats server raft \
         step-down` has a new leader elected",
    ),
    (
        Cause::LeaderChange,
        "see why the leader was lost: its own log at that time, restarts, and the disk under store_dir",
    ),
    (
        Cause::ApplyLagLeader,
        "see `nats server report jetstream` for the streams that are behind, and the disk under store_dir",
    ),
];

/// The same for servers on hashicorp/raft, in the names of its metrics.
const HASHICORP: &[(Cause, &str)] = &[
    (
        Cause::NoLeader,
        "see which servers are voters and which of them run: `consul operator raft list-peers`, the same with `nomad`, and \
         `vault operator raft list-peers`. A majority has to be up and connected",
    ),
    (
        Cause::QuorumSlow,
        "compare the metrics raft.leader.dispatchLog, which is the leader's disk, and raft.commitTime, which is \
         that and the others, of all servers; raft.leader.lastContact says how late followers answer",
    ),
    (
        Cause::QuorumNetwork,
        "see raft.leader.lastContact, and the network between the named servers",
    ),
    (
        Cause::RuntimeStall,
        "see whether that server had processor time: limits of its container, steal time and swapping of its machine, \
         runtime.total_gc_pause_ns, and whether the machine was paused for a snapshot or a migration",
    ),
    (
        Cause::LeaderChange,
        "see why the leader was lost: its own log at that time, restarts, and raft.leader.lastContact before",
    ),
    (
        Cause::DiskSync,
        "look at the disk under the data folder of the server that leads: `iostat -x 5`, and the metrics \
         raft.leader.dispatchLog and raft.boltdb.storeLogs, which should be below 50 ms",
    ),
];

/// What to do next about the cause of a request that a log tells.
pub fn next_step(logged: &Logged, cause: Cause) -> &'static str {
    next_step_of(&logged.store, "", cause)
}

/// The same for the store of this name; its version is empty if nobody said.
pub(in crate::explain) fn next_step_of(store: &str, version: &str, cause: Cause) -> &'static str {
    // `3.5.16`, or `3.6 to 3.7`.
    let minor = version.strip_prefix("3.").and_then(|it| it.split(['.', ' ']).next());
    let minor = minor.and_then(|it| it.parse::<u32>().ok());
    if let Some(minor) = minor.filter(|_| matches!(store, "etcd" | "kube-apiserver")) {
        let mut rows = ETCD_VERSIONS.iter();
        let row = rows.find(|(of, [from, to], _)| *of == cause && (*from..=*to).contains(&minor));
        if let Some((.., words)) = row {
            return words;
        }
    }
    let table = match store {
        "kube-apiserver" if KUBERNETES.iter().any(|(it, _)| *it == cause) => KUBERNETES,
        "etcd" | "kube-apiserver" => ETCD,
        "TiDB" | "TiKV" | "TiFlash" | "PD" => TIDB,
        "hashicorp/raft" => HASHICORP,
        "NATS" => NATS,
        "kine" => KINE,
        "CockroachDB" => COCKROACH,
        "YugabyteDB or Kudu" => KUDU,
        _ => &[],
    };
    let known = table.iter().find(|(it, _)| *it == cause);
    known.map_or(cause.next_step(), |(_, words)| words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn etcd_has_steps_of_its_own() {
        let logged = Logged { store: "etcd".into(), ..Logged::default() };
        assert!(
            next_step(&logged, Cause::DiskSync).contains("etcd_disk_wal_fsync_duration_seconds")
        );
        assert_eq!(next_step(&Logged::default(), Cause::DiskSync), Cause::DiskSync.next_step());
    }

    #[test]
    fn flags_are_those_of_the_version() {
        let flag = |version| next_step_of("etcd", version, Cause::Compaction);
        assert!(flag("3.5.16").contains("--experimental-compaction-batch-limit"));
        assert!(flag("3.7.1").contains(" --compaction-batch-limit"));
        assert!(!flag("3.7.1").contains("experimental"));
        assert!(!flag("3.3.10").contains("batch-limit"));
        assert!(flag("3.4 to 3.5").contains("--experimental-compaction-batch-limit"));
        assert!(flag("").contains("3.4 and 3.5"));
    }
}
