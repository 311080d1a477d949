#!/usr/bin/env bash
# Prints the strings with a prefix as one JSON object, and again after each change
# (docs/developing/coordination.md). usage: mirror.sh URL KEYSPACE FEED PREFIX
set -euo pipefail
url=$1 keyspace=$2 feed=$3 prefix=$4

get() {
  curl -sSG "$url/v1/$1" --data-urlencode "keyspace=$keyspace" --data-urlencode "feed=$feed" \
    --data-urlencode "prefix=$prefix" "${@:2}"
}

# Ends the program if the response is an error.
check() {
  if jq -e .code <<<"$1" >/dev/null; then
    jq -r .message <<<"$1" >&2
    exit 1
  fi
}

# Applies the items of a listing, or the events of a watch. It omits what is not UTF-8.
apply() {
  copy=$(jq -cs 'reduce (.[1] | (.items // .events)[] | select(.key)) as $change (.[0];
    if $change.value then .[$change.key] = $change.value else del(.[$change.key]) end)' \
    <<<"$copy $1")
}

load() {
  local page cursor=
  copy={} position=
  while [ "$cursor" != null ]; do
    page=$(get kv ${cursor:+-d "cursor=$cursor"})
    check "$page"
    apply "$page"
    position=${position:-$(jq -r .position <<<"$page")} # that of the first page
    cursor=$(jq -r .cursor <<<"$page")
  done
}

# After a gap, or a put without its value, it loads the keys again.
needs_load='.code == "GAP" or any(.events[]?; .event == "put" and .key and .value == null)'
load
while :; do
  [ "$copy" = "${printed:-}" ] || echo "$copy"
  printed=$copy
  changes=$(get watch -d "after=$position")
  if jq -e "$needs_load" <<<"$changes" >/dev/null; then
    load
  else
    check "$changes"
    apply "$changes"
    position=$(jq -r .position <<<"$changes")
  fi
done
