#!/bin/sh
# The image's entry point. Its arguments go to kvorum; without any, it runs a node.
[ $# -eq 0 ] || exec kvorum "$@"

export KVORUM_DATA="${KVORUM_DATA:-/var/lib/kvorum}" KVORUM_BIND="${KVORUM_BIND:-0.0.0.0}"
if [ -z "${KVORUM_PEERS:-}${KVORUM_JOIN:-}" ]; then
  export KVORUM_NODE="${KVORUM_NODE:-1}" KVORUM_INIT="${KVORUM_INIT:-true}" \
    KVORUM_CONFIG="${KVORUM_CONFIG:-/etc/kvorum/cluster.toml}"
fi
exec kvorum server
