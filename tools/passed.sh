# shellcheck shell=bash
# Remembers the working tree on which each test group last passed. `./dev` sources this file.
# A record in build/passed/ is a list of the tree's files with their checksums.

passed_directory=build/passed
# One line per long group, with the commit on which it last passed.
group_commits=tests/groups.txt

record_of() { echo "$passed_directory/${1//[^A-Za-z0-9.]/-}"; }

# Prints nothing outside a Git checkout, so that nothing is remembered there. The KVORUM_ variables
# are part of the state, because they select the programs and tests that run.
tree_state() {
  local file
  git rev-parse --git-dir >/dev/null 2>&1 || return 0
  git ls-files -z --cached --others --exclude-standard | sort -zu |
    while IFS= read -r -d '' file; do
      [[ ! -f $file || $file == "$group_commits" ]] || printf '%s\0' "$file"
    done | xargs -0 -r sh -c 'sha1sum "$@"; find "$@" -perm -u+x -printf "# executable %p\n"' sh
  env | sed -n 's/^KVORUM_/# &/p' | sort
}

has_passed() {
  local record
  record=$(record_of "$1")
  [ -s "$record" ] && [ "$(tree_state)" = "$(<"$record")" ]
}

# remember GROUP STATE: the group has passed, and began on that tree. An edit during the run leaves
# no record, since the run may have tested either version.
remember() {
  if [[ -n $2 && $(tree_state) == "$2" ]]; then
    mkdir -p "$passed_directory"
    echo "$2" >"$(record_of "$1")"
  fi
}

# with_record GROUP COMMAND...: runs the command, which must end the shell if it fails.
with_record() {
  local before
  before=$(tree_state)
  rm -f "$(record_of "$1")"
  "${@:2}"
  remember "$1" "$before"
}

# The files and variables that were changed, added or deleted since the group passed.
changed_since() {
  { tree_state && cat "$(record_of "$1")"; } | sort | uniq -u |
    sed 's/^[0-9a-f]\{40\}  //' | sort -u
}

# Whether the group has passed on a tree that differs from this one only in pages and pictures.
only_prose_changed() {
  [ -s "$(record_of "$1")" ] && [ -z "$(changed_since "$1" | grep -vE '\.md$|^docs/images/')" ]
}

has_uncommitted_changes() { [ -n "$(git status --porcelain -- . ":!$group_commits")" ]; }

# Each long group as `COMMITS NAME`, the most overdue first. COMMITS counts those since it passed,
# and is `never` if this clone knows no such commit.
group_ages() {
  local commit group
  grep -v '^#' $group_commits | while read -r commit group; do
    echo "$(git rev-list --count "$commit..HEAD" 2>/dev/null || echo inf) $group"
  done | sort -s -k 1,1gr | sed 's/^inf /never /'
}

# note_commit GROUP COMMIT: the long group has just run, and that commit was checked out before.
note_commit() {
  if has_passed "$1" && [ "$(git rev-parse HEAD)" = "$2" ] && ! has_uncommitted_changes; then
    sed -i "s/^[^ #]* $1\$/${2:0:12} $1/" $group_commits
    echo "$1: passed on ${2:0:12}; $group_commits goes with your next commit"
  else
    echo "$1: $group_commits is unchanged, because the tree differs from its commit"
  fi
}
