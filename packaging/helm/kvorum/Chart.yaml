apiVersion: v2
name: kvorum
description: A replicated key-value store for Redis clients
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.28.0-0"
keywords: [database, key-value, raft, redis]
