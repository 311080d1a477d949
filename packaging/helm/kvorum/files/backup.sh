#!/bin/sh
# backup.sh HOST DIRECTORY KEEP: takes a backup, and then deletes all but the newest KEEP.
set -eu
cd "$2"

# Left by jobs that were killed. A job that is still running keeps writing to its file.
find . -maxdepth 1 -name 'kvorum-*.backup.partial-*' -mmin +60 -delete

kvorum backup -h "$1" --out "kvorum-$(date -u +%Y%m%dT%H%M%SZ).backup"
printf '%s\n' kvorum-*.backup | head -n "-$3" | xargs -r rm -v
