#!/bin/sh
# backup.sh HOST DIRECTORY KEEP: takes a backup, and then deletes all but the newest KEEP,
# and the newest of an earlier day.
set -eu
cd "$2"

# Left by jobs that were killed. A job that is still running keeps writing to its file.
find . -maxdepth 1 -name 'kvorum-*.backup.partial-*' -mmin +60 -delete

while new=kvorum-$(date -u +%Y%m%dT%H%M%SZ).backup && [ -e "$new" ]; do
  sleep 1
done
status=0
report=$(kvorum backup -h "$1" --out "$new" 2>&1) || status=$?
printf '%s\n' "$report" >&2

# A newer backup, complete or not, supersedes the incomplete ones.
if [ -e "$new" ] || [ -e "$new.incomplete" ]; then
  find . -maxdepth 1 -name 'kvorum-*.backup.incomplete' ! -name "$new.incomplete" -delete
fi
[ "$status" = 0 ] || exit "$status"

# After an unnoticed flush, the older backups are the only ones with data.
case $report in
  *'Backed up 0 keys '*)
    echo "The backup has no keys, so all older ones are kept." >&2
    exit 0
    ;;
esac

# Repeated runs after a mistake must not displace every backup from before it.
earlier=$(printf '%s\n' kvorum-[0-9]*T*Z.backup | awk -v today="${new%T*}" '$0 < today' | tail -n 1)

# The new one stays even if a wrong clock has given others later names.
printf '%s\n' kvorum-*.backup | grep -vxF "$new" | head -n "-$(($3 - 1))" |
  grep -vxF "$earlier" | xargs -r rm -v
