# shellcheck shell=bash disable=SC2154  # `./dev` sources this file, and sets its variables
# `./dev check`, which is also what continuous integration runs, and `./dev status`.

# The same everywhere, so that a tree that passes here passes there.
check_seeds=1..20

cmd_check() {
  [ $# -eq 0 ] || die "check takes no arguments"
  begin_report
  check_phases
  end_report
}

check_phases() {
  local before pages
  if has_passed check; then
    say "this tree has passed; delete $(record_of check) to check it again"
    return
  fi
  before=$(tree_state)
  if only_prose_changed check; then
    say "only prose has changed, so only the tests that read it run"
    mapfile -t pages < <(changed_since check)
    test_phases --reading "${pages[@]}"
    phase rules "./dev lint" check_rules
  else
    cmd_setup build unit test check lint
    phase "linter packages" "./dev setup lint" install_npm_packages tools
    test_phases
    if ! has_failed build || program_is_built; then
      phase seeds "./dev test simulations $check_seeds" \
        with_record "seeds $check_seeds" simulate $check_seeds
    fi
    lint_phases
  fi
  ! has_uncommitted_changes || add_note "the tree has uncommitted changes, which CI would not get"
  [ ${#failed_phases[@]} -gt 0 ] || remember check "$before"
}

# All tests of the check run together, because the end-to-end tests leave the cores partly idle.
# With arguments, they select the tests instead.
test_phases() {
  cmd_setup build unit
  phase packages "./dev setup check" install_check_packages
  phase build "./dev build" build_tests
  if ! has_failed build; then
    [ $# -gt 0 ] || set -- --label-exclude "$long_labels"
    phase tests "./dev check" run_ctest release "$@"
  elif program_is_built; then
    phase tests "./dev check" run_ctest release --label-exclude "$long_labels" \
      --tests-regex '^(e2e|tools)/'
  fi
}

cmd_lint() { cmd_test lint; }

lint_phases() {
  cmd_setup lint build
  phase rules "./dev lint" check_rules
  phase lint "./dev lint" run_linters
}

check_rules() {
  say "project rules"
  python3 -B tools/tidy.py
}

run_linters() {
  has_failed "linter packages" || install_npm_packages tools
  build_preset release peer_header
  say "linters and type checkers"
  python3 -B tools/new_files.py
}

cmd_status() {
  local age group
  [ $# -eq 0 ] || die "status takes no arguments"
  echo "Commits since each long group passed (./dev test oldest runs the first):"
  group_ages | while read -r age group; do
    printf '%8s  %s\n' "$age" "$group"
  done
  if has_passed check; then
    echo "This tree has passed ./dev check."
    ! has_uncommitted_changes || echo "It has uncommitted changes, which CI would not get."
    return
  fi
  if only_prose_changed check; then
    echo "This tree has not passed ./dev check. Only prose has changed, so it will be quick."
  else
    echo "This tree has not passed ./dev check."
  fi
  return 1
}
