#!/bin/sh
# Keeps the cluster's members in step with the StatefulSet. It asks the API server for the number of
# replicas, so it does not matter which tool has changed that number.
#
#   start    the node's command
#   restore  reads a backup from standard input, for a node that waits for it
#   leave    the node's preStop hook: waits until every partition can do without the node, or
#            after a scale-down until it has been removed
#   watch    the sidecar: records the bootstrap, and removes nodes that were down at a scale-down
set -u
trap 'exit 0' TERM INT # process 1 has no default handlers

account=/var/run/secrets/kubernetes.io/serviceaccount
namespace_path=api/v1/namespaces/$NAMESPACE
workload=apis/apps/v1/namespaces/$NAMESPACE/statefulsets/$STATEFUL_SET
state=$namespace_path/configmaps/$STATEFUL_SET-state
own_ordinal=${POD_NAME##*-}
max_surplus=5 # pods above the replicas that the hook looks for without a member list
last_message=
replicas=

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
  status=$(printf %s "$reply" | tail -c 3)
  [ "$status" = 200 ]
}

# Sets `replicas`, or fails and keeps the last value. The API leaves out the value 0.
read_replicas() {
  api "$workload/scale" || return
  replicas=$(echo "$reply" | sed -n 's/.*"spec":{"replicas":\([0-9]*\).*/\1/p')
  replicas=${replicas:-0}
}

# Zero replicas stop the cluster, and remove no member.
is_surplus() { [ "$replicas" -gt 0 ] && [ "$1" -ge "$replicas" ]; }

# read_members HOST sets `members` to one line "ORDINAL ID LINK STATE" for each member that is a pod
# of this StatefulSet, or to the error. Later commands use the same host.
read_members() {
  asked=$1
  members=$(kvorum members -h "$asked" 2>&1) || return
  member_table=$members
  members=$(echo "$members" | awk -v pod="^$STATEFUL_SET-[0-9]+[.]${KVORUM_HOST#*.}:" '
    $2 ~ pod && $3 != "lost" { sub(/[.].*/, "", $2); sub(/.*-/, "", $2); print $2, $1, $5, $3 }')
}

pod_host() { echo "$STATEFUL_SET-$1.${KVORUM_HOST#*.}"; }

# The value is an annotation, because a terminating pod gets no new variables.
may_ignore_zones() {
  api "$workload" && echo "$reply" | grep -q '"kvorum/ignore-zones":"true"'
}

# The cluster refuses a removal that would cost the majority, or could lose leaderless writes.
remove() {
  ! may_ignore_zones || set -- "$@" --ignore-zones
  log "$(kvorum members -h "$asked" remove "$@" --no-wait 2>&1 </dev/null)"
}

ids_of() { echo "$members" | awk -v pods=" $* " 'index(pods, " " $1 " ") { print $2 }'; }

own_id() { ids_of "$own_ordinal"; }

accepts_writes() { kvorum ready --writes >/dev/null 2>&1; }

reply_has_mark() { case $reply in *'"bootstrapped":"true"'*) ;; *) false ;; esac; }

# The mark may have been erased, so the node must confirm that it knows no cluster.
awaits_bootstrap() {
  api "$state" && ! reply_has_mark || return
  [ -e "$KVORUM_DATA" ] || return 0
  case $(kvorum ready 2>&1) in *reads:not-formed* | *' LOADING '*) ;; *) false ;; esac
}

# In the background, so that a signal interrupts it.
pause() {
  sleep "$1" &
  wait $!
}

# A start without the zone would move replicas, so the volume keeps it in case the API server fails.
read_zone() {
  saved=$KVORUM_DATA.zone
  until api "api/v1/nodes/$MACHINE_NAME"; do
    log "cannot read the zone of $MACHINE_NAME: the API server's status is $status"
    read -r KVORUM_ZONE 2>/dev/null <"$saved" && return
    pause 1
  done
  KVORUM_ZONE=$(printf '%s\n' "$reply" |
    sed -n 's|.*"labels":{[^}]*"topology.kubernetes.io/zone":"\([^"]*\)".*|\1|p')
  echo "$KVORUM_ZONE" >"$saved"
}

# `kubectl scale` does not change the list of peers. A removed node joins again only if the list
# names it, and an empty node needs other members in it, even if the cluster began with one node.
start() {
  if [ "${KVORUM_NO_BOOTSTRAP:-}" = true ]; then
    for ordinal in 0 1 2 "$own_ordinal"; do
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
  [ -z "${MACHINE_NAME:-}" ] || read_zone
  export KVORUM_ZONE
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

# Prints the time at which the object in `reply` is to be deleted, if there is one.
deletion_time() { echo "$reply" | sed -n 's/.*"deletionTimestamp":"\([^"]*\)".*/\1/p'; }

resolves() { getent hosts "$1." >/dev/null; }

# After a failed request. An uninstall deletes the service account, so the API server refuses the
# token, as it does an expired one. But it also deletes the headless service, which DNS shows.
is_uninstalled() {
  case $status:$reply in
    404:*'"kind":"statefulsets"'*) return 0 ;;
    401:* | 403:*) ;;
    *) return 1 ;;
  esac
  ! resolves "${KVORUM_HOST#*.}" && resolves "kubernetes.default.${KVORUM_HOST#*.*.*.}" &&
    ! resolves "${KVORUM_HOST#*.}"
}

# A deletion of the namespace (KEP-5080), or one of the StatefulSet in the foreground, waits for the
# pods before it deletes anything else.
is_being_deleted() {
  for owner in "$workload" "$namespace_path"; do
    api "$owner" && [ -n "$(deletion_time)" ] && return
  done
  return 1
}

# If the password has changed, only nodes that have restarted since then accept it.
read_members_anywhere() {
  for ordinal in "$own_ordinal" $(seq 0 $((replicas - 1)) | grep -vx "$own_ordinal"); do
    read_members "$(pod_host "$ordinal")" && return
  done
  return 1
}

# Sets `peers` to the ordinals of the members that have joined. Without a member list, it adds the
# replicas and the surplus pods to the earlier ones.
read_peers() {
  if read_members_anywhere; then
    peers=$(echo "$members" | awk '$4 != "joining" { print $1 }' | sort -n)
    return
  fi
  member_table=
  peers=$(for ordinal in $(seq 0 $((replicas + max_surplus - 1))); do
    if [ "$ordinal" -lt "$replicas" ] || resolves "$(pod_host "$ordinal")"; then
      echo "$ordinal"
    fi
  done; echo "$peers")
  peers=$(echo "$peers" | grep . | sort -nu)
}

# Prints that pod's address, "none" if DNS confirms that it has none, or nothing if DNS fails.
pod_address() {
  getent hosts "$(pod_host "$1")." | awk '{ print $1 }' | sort | head -n 1 | grep . && return
  resolves "${KVORUM_HOST#*.}" && ! resolves "$(pod_host "$1")" && echo none
}

# `addresses` has one line "ORDINAL ADDRESS" for each pod that has counted as ahead.
remember_address() {
  address=$(pod_address "$1") || return
  addresses=$(echo "$addresses" | grep -v "^$1 "; echo "$1 $address")
}

# Whether that pod has a new address since it counted as ahead. It is then a new pod.
is_replaced() {
  known=$(echo "$addresses" | sed -n "s/^$1 //p")
  [ -n "$known" ] || { remember_address "$1"; return 1; }
  address=$(pod_address "$1") && [ "$address" != none ] && [ "$address" != "$known" ]
}

# Whether that pod stops before this one. Terminating pods take turns in the order of their deletion
# times, and then of their ordinals. A surplus pod does not stop while it is a member. `behind`
# lists the pods that were not ahead, or did not exist, because they cannot get ahead later. Without
# an answer from the API server, every other pod counts as ahead until it has been replaced.
is_ahead() {
  ! is_surplus "$1" || return
  if api "$namespace_path/pods/$STATEFUL_SET-$1" || [ "$status" = 404 ]; then
    theirs=$(deletion_time)
    first=$(printf '%s\n' "$theirs $1" "${own_turn:-never}" | LC_ALL=C sort | head -n 1)
    if [ -n "$theirs" ] && [ "$first" != "$own_turn" ]; then
      remember_address "$1"
      return 0
    fi
    behind="$behind $1"
  elif [ "$status" = 403 ]; then
    # A rollback has restored a role that cannot read pods. All hooks then use a fixed order, with
    # the highest ordinal first, and the order of the deletion times no longer holds.
    behind=
    [ "$1" -gt "$own_ordinal" ] || return
  fi
  case " $behind " in *" $1 "*) false ;; *) ! is_replaced "$1" ;; esac
}

# A node with a full disk counts, because a restart of all pods may be the cure.
can_stand_in() {
  case $(kvorum ready -h "$(pod_host "$1")" 2>&1) in
    ready | *'reads:ready writes:disk-full') ;;
    *) false ;;
  esac
}

# Sets `ahead` to the ordinals of the pods that stop before this one.
read_ahead() {
  ahead=
  for other in $(seq 0 $((replicas - 1)) | grep -vx "$own_ordinal"); do
    ! is_ahead "$other" || ahead="$ahead $other"
  done
}

# Sets `missing` to the peers that are ahead or not ready, or else to the members that are lost or
# have no link.
read_missing() {
  missing=
  for other in $(echo "$peers" | grep -vx "$own_ordinal"); do
    case "$ahead " in *" $other "*) false ;; *) can_stand_in "$other" ;; esac ||
      missing="$missing $STATEFUL_SET-$other"
  done
  [ -n "$missing" ] || missing=$(echo "$member_table" | awk '
    $1 ~ /^[0-9]+$/ && ($3 == "lost" || ($5 == "down" && $3 != "joining")) {
      printf " node %s", $1
    }')
}

# Whether this node and those ahead can stop: 0 is yes, 1 is no, and any other status is no answer.
# A level such as `all` would keep every pod waiting forever, so it does not count.
ask_cluster() {
  reasons=$members
  [ -n "$member_table" ] || return 3
  # shellcheck disable=SC2046 # one argument for each id
  reasons=$(kvorum members -h "$asked" can-stop --ignore-unavoidable --ignore-full-disks \
    $(ids_of "$own_ordinal$ahead") 2>&1)
}

# One or two nodes never keep a majority, so they do not wait. The cluster has no answer if the
# hook cannot log in. The node then stops only if no other one is missing, which every group of
# three or more voters tolerates.
is_dispensable() {
  if [ -z "$own_turn" ] && api "$namespace_path/pods/$POD_NAME"; then
    own_turn=$(deletion_time)
    own_turn="${own_turn:-never} $own_ordinal"
    sleep 1 # deletion times are whole seconds, so another pod may still get the same one
  fi
  read_peers
  [ "$(echo "$peers" | wc -l)" -gt 2 ] || return 0
  read_ahead
  ask_cluster && return
  verdict=$?
  read_missing
  [ "$verdict" != 1 ] || return
  reasons="\`kvorum members can-stop\` has no answer, so all other nodes must be ready.
Start or remove the missing ones, or stop this pod anyway with \`kill 1\`. The cause: $reasons"
  [ -z "$missing" ]
}

lacks_majority() {
  kvorum members -h "$KVORUM_HOST" 2>&1 | grep -q 'warning: .* does not reach a majority'
}

# Whether the node has been without a majority, data or an open port for longer than an election
# takes. Then there is nothing to protect, and the restart may be the cure. Any other failure of
# `kvorum ready`, such as a TLS error or a timeout, proves nothing about the node.
#
# States such as disk-full and leaving hide no-leader. A diverged or quarantined node still votes,
# so it is out of service only if it does not reach a majority.
is_out_of_service() {
  lacked_majority=false
  ! lacks_majority || lacked_majority=true
  readiness=$(kvorum ready --writes --wait 15s 2>&1)
  case $readiness in
    *writes:no-leader* | *writes:not-formed* | *' reports LOADING '*) return 0 ;;
    *'connecting to '*': Connection refused'*) return 0 ;;
    *' reports reads:'*) $lacked_majority && lacks_majority && return ;;
    *) return 1 ;;
  esac
  case $readiness in
    *reads:no-leader*) kvorum ready --reads --wait 15s 2>&1 | grep -q reads:no-leader ;;
    *) false ;;
  esac
}

is_only_member() { read_members "$KVORUM_HOST" && [ "$(echo "$members" | grep -c .)" = 1 ]; }

# The StatefulSet controller deletes a pod although one with a lower ordinal is down, and ignores
# the disruption budget (kubernetes/kubernetes#96218).
may_restart() {
  is_dispensable || is_being_deleted && return
  # After a no, some partition still depends on the node, even if another one is down.
  [ "$verdict" != 1 ] && is_out_of_service && return
  log "stopping could cost the majority: waiting for${missing:- the cluster}; $reasons"
  return 1
}

# Succeeds if the node is no member. A removed node exits, which also ends this hook. The kubelet
# does not restart the containers of a terminating pod, so the node cannot join again.
remove_self() {
  if read_members "$KVORUM_HOST"; then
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
  is_being_deleted
}

# The kubelet does not renew the token of a terminating pod (kubernetes/kubernetes#116481), so the
# hook goes on with the last number of replicas that it has read.
leave() {
  [ ! -w /proc/1/fd/2 ] || exec 2>>/proc/1/fd/2 # the container's log
  own_turn=
  behind=
  addresses=
  peers=
  while :; do
    read_replicas || ! is_uninstalled || return 0
    if [ -z "$replicas" ]; then
      log "cannot tell a restart from a scale-down: the API server's status is $status"
      # For example after an uninstall and a quick reinstall, which DNS does not show.
      is_only_member || is_out_of_service && return
    elif [ "$replicas" = 0 ] || awaits_bootstrap; then
      return 0
    elif is_surplus "$own_ordinal"; then
      remove_self && return
    else
      may_restart && return
    fi
    sleep 1
  done
}

# `helm upgrade --force-replace` erases the mark. Fails until the mark is there.
keep_bootstrap_mark() {
  if api "$state" && reply_has_mark; then
    has_bootstrapped=true
    return
  fi
  [ -n "$has_bootstrapped" ] || accepts_writes || return
  has_bootstrapped=true
  api "$state" --request PATCH --header 'Content-Type: application/merge-patch+json' \
    --data '{"data": {"bootstrapped": "true"}}' && return
  log "cannot record the bootstrap: the API server's status is $status"
  return 1
}

# The members are read before the replicas, so a node that a scale-up has just added is not surplus.
remove_abandoned() {
  read_members "$KVORUM_HOST" || return
  down=$(echo "$members" | awk '$3 == "down" { print $1 ":" $2 }')
  [ -n "$down" ] && read_replicas || return
  for member in $down; do
    ! is_surplus "${member%:*}" || remove "${member#*:}"
  done
}

watch() {
  has_bootstrapped=
  until keep_bootstrap_mark; do pause 1; done
  while :; do
    remove_abandoned
    pause 10
    keep_bootstrap_mark
  done
}

case $1 in start | restore | leave | watch) "$1" ;; *) exit 2 ;; esac
