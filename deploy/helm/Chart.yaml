apiVersion: v2
name: raftkv
description: A replicated key-value store that speaks the Redis protocol, with Raft failover and nodes that replace themselves
type: application
version: 0.1.0
appVersion: latest
kubeVersion: ">=1.25.0-0"
home: https://github.com/raftkv/raftkv
keywords: [redis, raft, key-value]
