# shellcheck shell=bash
# Remembers the working tree on which each test group last passed. `./dev` sources this file.
# A record in build/passed/ is a list of the tree's files with their checksums.

passed_directory=build/passed

record_of() { echo "$passed_directory/${1//[^A-Za-z0-9.]/-}"; }

# Prints nothing outside a Git checkout, so that nothing is remembered there. The KVORUM_ variables
# are part of the state, because they select the programs and tests that run.
tree_state() {
  local file
  git rev-parse --git-dir >/dev/null 2>&1 || return 0
  git ls-files -z --cached --others --exclude-standard | sort -zu |
    while IFS= read -r -d '' file; do
      [ ! -f "$file" ] || printf '%s\0' "$file"
    done | xargs -0 -r sha1sum
  env | sed -n 's/^KVORUM_/# &/p' | sort
}

has_passed() {
  local record
  record=$(record_of "$1")
  [ -s "$record" ] && [ "$(tree_state)" = "$(<"$record")" ]
}

# with_record GROUP COMMAND...: runs the command, which must end the shell if it fails. An edit
# during the run leaves no record, since the run may have tested either version.
with_record() {
  local record before
  record=$(record_of "$1")
  before=$(tree_state)
  if [ -s "$record" ]; then
    # Until it passes again, the group is pending and comes first. Its files stay known.
    echo '# not passed' >>"$record"
    touch -d @0 "$record"
  fi
  "${@:2}"
  if [[ -n $before && $(tree_state) == "$before" ]]; then
    mkdir -p "$passed_directory"
    echo "$before" >"$record"
  fi
}

# Of these groups, those that have not passed on this tree, one per line. Groups that failed or
# never ran come first, and then the one that passed longest ago.
pending_groups() {
  local group
  for group in "$@"; do
    has_passed "$group" ||
      echo "$(date -r "$(record_of "$group")" +%s%N 2>/dev/null || echo 0) $group"
  done | sort -sn | cut -d ' ' -f 2-
}

# The files that differ from those of a group's record. Without a record, the files that differ from
# the commit with which this checkout began.
changed_since() {
  local record first
  record=$(record_of "$1")
  if [ -s "$record" ]; then
    tree_state | { grep -vxFf "$record" || true; } | sed -n 's/^[0-9a-f]\{40\}  //p'
  else
    first=$(git reflog show --format=%H HEAD | tail -n 1)
    git diff --name-only --diff-filter=d "${first:-HEAD}"
    git ls-files --others --exclude-standard
  fi
}
