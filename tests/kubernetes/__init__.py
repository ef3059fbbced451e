"""Injects faults into kube-apiserver over etcd, and checks the reports of `raftlens slow`."""
