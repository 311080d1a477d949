#!/bin/sh
# Keeps the cluster's members in step with the StatefulSet. It asks the API server for the number of
# replicas, so it does not matter which tool has changed that number.
#
#   start    the node's command
#   restore  reads a backup from standard input, for a node that waits for it
#   leave    the node's preStop hook: after a scale-down, removes the node before it stops
#   watch    the sidecar: records the bootstrap, and removes nodes that were down at a scale-down
set -u
trap 'exit 0' TERM INT # process 1 has no default handlers

account=/var/run/secrets/kubernetes.io/serviceaccount
scale=apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$STATEFUL_SET/scale
state=api/v1/namespaces/$NAMESPACE/configmaps/$STATEFUL_SET-state
last_message=

log() {
  [ "$1" = "$last_message" ] || echo "$(date +%FT%T) $1" >&2
  last_message=$1
}

# api PATH [CURL_ARGUMENT...] sets `reply` to the body without white space, and `status` to the HTTP
# status, which is 000 if the server did not answer. It fails unless that is 200.
api() {
  server=$KUBERNETES_SERVICE_HOST
  case $server in *:*) server=[$server] ;; esac
  url=https://$server:$KUBERNETES_SERVICE_PORT/$1
  shift
  reply=$(echo "Authorization: Bearer $(cat $account/token)" |
    curl --silent --globoff --noproxy '*' --max-time 10 --cacert $account/ca.crt --header @- \
      --write-out '%{http_code}' "$@" "$url" | tr -d ' \n')
  status=${reply#"${reply%???}"}
  [ "$status" = 200 ]
}

# Sets `replicas`. The API leaves out the value 0.
read_replicas() {
  api "$scale" || return
  replicas=$(echo "$reply" | sed -n 's/.*"spec":{"replicas":\([0-9]*\).*/\1/p')
  replicas=${replicas:-0}
}

# Zero replicas stop the cluster, and remove no member.
is_surplus() { [ "$replicas" -gt 0 ] && [ "$1" -ge "$replicas" ]; }

# read_members HOST sets `members` to one line "ORDINAL ID LINK" for each member that is a pod of
# this StatefulSet, or to the error. `remove` then uses the same host.
read_members() {
  asked=$1
  members=$(kvorum members -h "$asked" 2>&1) || return
  members=$(echo "$members" | awk -v pod="^$STATEFUL_SET-[0-9]+[.]${KVORUM_HOST#*.}:" '
    $2 ~ pod && $3 != "lost" { sub(/[.].*/, "", $2); sub(/.*-/, "", $2); print $2, $1, $5 }')
}

pod_host() { echo "$STATEFUL_SET-$1.${KVORUM_HOST#*.}"; }

# The cluster refuses a removal that would cost the majority, also with --force.
remove() { log "$(kvorum members -h "$asked" remove "$@" --no-wait 2>&1 </dev/null)"; }

own_id() { echo "$members" | awk -v ordinal="${POD_NAME##*-}" '$1 == ordinal { print $2 }'; }

is_ready() { kvorum ready >/dev/null 2>&1; }

awaits_bootstrap() {
  api "$state" && case $reply in *'"bootstrapped":"true"'*) false ;; *) ! is_ready ;; esac
}

# In the background, so that a signal interrupts it.
pause() {
  sleep "$1" &
  wait $!
}

# `kubectl scale` does not change the list of peers. A removed node joins again only if the list
# names it, and an empty node needs other members in it, even if the cluster began with one node.
start() {
  if [ "${KVORUM_NO_BOOTSTRAP:-}" = true ]; then
    for ordinal in 0 1 2 "${POD_NAME##*-}"; do
      peer=$(pod_host "$ordinal")
      case ,$KVORUM_PEERS, in
        *,"$peer",*) ;;
        *) KVORUM_PEERS=${KVORUM_PEERS:+$KVORUM_PEERS,}$peer ;;
      esac
    done
  elif [ -n "${AWAIT_RESTORE:-}" ]; then
    until [ -e "$KVORUM_DATA" ]; do
      log "waiting for a backup from \`pod.sh restore\`"
      pause 1
    done
  fi
  exec kvorum server
}

# All pods derive the same new cluster id, and number the nodes in sorted order, as --peers does.
restore() {
  if [ -e "$KVORUM_DATA" ] || [ "${KVORUM_NO_BOOTSTRAP:-}" = true ]; then
    log "a restore needs a new installation with restore=true, and empty volumes"
    return 1
  fi
  api "$state" || { log "the API server's status is $status" && return 1; }
  cluster=$(echo "$reply" | sed 's/.*"uid":"\([^"]*\)".*/\1/' | sha256sum | cut -c 1-16)
  hosts=$(echo "$KVORUM_PEERS" | tr , '\n' | LC_ALL=C sort)
  node=$(echo "$hosts" | grep -nxF "$KVORUM_HOST" | cut -d : -f 1)
  echo "$hosts" | awk -v cluster="$cluster" '
    BEGIN { print "cluster = \"" cluster "\"" }
    { print "[[node]]\nid = " NR "\nhost = \"" $0 "\"\nresp_port = 7001\npeer_port = 8001" }
  ' >"$KVORUM_DATA.toml"
  rm -rf "$KVORUM_DATA.partial"
  kvorum restore - --config "$KVORUM_DATA.toml" --node "$node" --data "$KVORUM_DATA.partial" \
    >/dev/null && mv "$KVORUM_DATA.partial" "$KVORUM_DATA" && rm "$KVORUM_DATA.toml"
}

# A removed node exits, which also ends this hook. The kubelet does not restart the containers of a
# terminating pod, so the node cannot join again.
leave() {
  [ ! -w /proc/1/fd/2 ] || exec 2>>/proc/1/fd/2 # the container's log
  while :; do
    if ! read_replicas; then
      case $status in 401 | 403 | 404) return 0 ;; esac # the release was uninstalled
      log "cannot tell a restart from a scale-down: the API server's status is $status"
    elif ! is_surplus "${POD_NAME##*-}" || awaits_bootstrap; then
      return 0
    elif read_members "$KVORUM_HOST"; then
      id=$(own_id)
      [ -n "$id" ] || return 0
      remove "$id"
    else
      case $members in *'has no data yet'*) return 0 ;; esac
      # If the password has changed, only nodes that have restarted since then accept it.
      cause=$members
      if read_members "$(pod_host 0)" && id=$(own_id) && [ -n "$id" ]; then
        remove "$id"
      else
        log "cannot remove this node yet: $cause"
      fi
    fi
    sleep 1
  done
}

record_bootstrap() {
  api "$state" --request PATCH --header 'Content-Type: application/merge-patch+json' \
    --data '{"data": {"bootstrapped": "true"}}' && return
  log "cannot record the bootstrap: the API server's status is $status"
  return 1
}

# Every cluster has the leaderless keyspace `fast`. Succeeds if there is no other one, and no
# running member has any leaderless data.
is_leaderless_unused() {
  keyspaces=$(kvorum cli -h "$KVORUM_HOST" KV.KEYSPACE LIST) &&
    keyspaces=$(echo "$keyspaces" | sed '/ "fast"$/d; s/^ *[0-9]*)/KV.KEYSPACE DESCRIBE/' |
      kvorum cli -h "$KVORUM_HOST") || return
  case $keyspaces in *'"leaderless"'*) return 1 ;; esac
  for running in $(echo "$members" | awk '$3 == "up" { print $1 }'); do
    kvorum cli -h "$(pod_host "$running")" KV.STATUS |
      grep -q '^leaderless: rows:0 tombstones:0 ' || return
  done
}

# The members are read before the replicas, so a node that a scale-up has just added is not surplus.
remove_abandoned() {
  read_members "$KVORUM_HOST" || return
  down=$(echo "$members" | awk '$3 == "down" { print $1 ":" $2 }')
  [ -n "$down" ] && read_replicas || return
  for member in $down; do
    is_surplus "${member%:*}" || continue
    if is_leaderless_unused; then remove "${member#*:}" --force; else remove "${member#*:}"; fi
  done
}

watch() {
  until is_ready && record_bootstrap; do pause 1; done
  while :; do
    remove_abandoned
    pause 10
  done
}

case $1 in start | restore | leave | watch) "$1" ;; *) exit 2 ;; esac
