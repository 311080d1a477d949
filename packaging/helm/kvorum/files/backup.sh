#!/bin/sh
# backup.sh HOST DIRECTORY KEEP: takes a backup, and then deletes all but the newest KEEP.
set -eu
cd "$2"

# Left by jobs that were killed. A job that is still running keeps writing to its file.
find . -maxdepth 1 -name 'kvorum-*.backup.partial-*' -mmin +60 -delete

new=kvorum-$(date -u +%Y%m%dT%H%M%SZ).backup
status=0
kvorum backup -h "$1" --out "$new" || status=$?

# A newer backup, complete or not, supersedes the incomplete ones.
if [ -e "$new" ] || [ -e "$new.incomplete" ]; then
  find . -maxdepth 1 -name 'kvorum-*.backup.incomplete' ! -name "$new.incomplete" -delete
fi
[ "$status" = 0 ] || exit "$status"

# The new one stays even if a wrong clock has given others later names.
printf '%s\n' kvorum-*.backup | grep -vxF "$new" | head -n "-$(($3 - 1))" | xargs -r rm -v
