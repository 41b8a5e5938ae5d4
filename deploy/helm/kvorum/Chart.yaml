apiVersion: v2
name: kvorum
description: A distributed, linearizable key-value store that is compatible with etcd
type: application
version: 0.10.0-dev
kubeVersion: ">=1.25.0-0"
keywords: [etcd, raft, key-value]
