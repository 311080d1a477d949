# shellcheck shell=bash disable=SC2154  # `./dev` sources this file, and sets its variables
# The groups of `./dev test` (docs/internals/testing.md).

# What `./dev test all` has beside the everyday tests and the linters.
groups=(processes simulations fuzzed "sanitized parts" "sanitized clusters" mutants threads)
test_results=build/release/everyday.xml

# Without an argument: the everyday tests, which are the unit tests and the real processes that
# matter most.
cmd_test() {
  local group
  case ${1:-} in
    '') cmd_test everyday ;;
    all) run_pending everyday lint "${groups[@]}" ;;
    commit)
      group=${groups[0x$(git rev-parse --short=7 HEAD) % ${#groups[@]}]}
      say "the additional test group for this commit: $group"
      run_pending everyday lint "$group"
      ;;
    everyday | processes | simulations | sanitized | threads | fuzzed)
      with_record "$*" "test_$1" "${@:2}"
      ;;
    lint) cmd_lint ;;
    mutants) with_record "$*" cmd_mutants "${@:2}" ;;
    containers) test_containers "${@:2}" ;;
    *)
      cmd_build "$1"
      run_ctest "$@"
      ;;
  esac
}

# Runs those of the groups that have not passed on this tree.
run_pending() {
  local pending group
  mapfile -t pending < <(pending_groups "$@")
  for group in "$@"; do
    ! has_passed "$group" || say "$group: has passed on this tree"
  done
  for group in "${pending[@]}"; do
    say "test group: $group"
    # shellcheck disable=SC2086  # with its arguments
    cmd_test $group
  done
}

test_everyday() {
  build_tests
  run_everyday
}

run_everyday() {
  if [ -n "${KVORUM_RELEASED:-}" ]; then
    say "the rolling-upgrade test starts from $KVORUM_RELEASED"
  else
    say "skipping the rolling-upgrade test: set KVORUM_RELEASED to an earlier release's program"
  fi
  run_ctest release --label-exclude more --output-junit "$PWD/$test_results"
}

test_processes() {
  build_tests
  run_ctest release --label-regex more
}

# A range of seeds, in blocks of 50 that are remembered separately.
test_simulations() {
  local first last block
  [[ ${1:-1..300} =~ ^([1-9][0-9]*)\.\.([1-9][0-9]*)$ ]] &&
    first=${BASH_REMATCH[1]} last=${BASH_REMATCH[2]} && ((first <= last)) ||
    die "test simulations takes a range of seeds such as 1..300, not '$1'"
  build_program
  for (( ; first <= last; first += 50)); do
    block=$first..$((first + 49 < last ? first + 49 : last))
    if has_passed "seeds $block"; then
      say "seeds $block: have passed on this tree"
    else
      with_record "seeds $block" simulate "$block"
    fi
  done
}

simulate() {
  say "seeds $1"
  # 3: nothing was found, but the checker ran out of time somewhere, which depends on the machine.
  "$program" sim --seeds "$1" --out build/sim || [ $? = 3 ]
}

test_fuzzed() {
  compare_runs 1 12
  cmd_fuzz 10
}

# Unit tests under the sanitizers: of the folders that run whole `clusters`, of the other `parts`,
# or of all.
test_sanitized() {
  local clusters='sim|lab|app' folders
  folders=$(basename -a src/*/)
  case ${1:-} in
    '') ;;
    clusters) folders=$(grep -Ex "$clusters" <<<"$folders") ;;
    parts) folders=$(grep -Exv "$clusters" <<<"$folders") ;;
    *) die "test sanitized takes 'parts' or 'clusters', not '$1'" ;;
  esac
  cmd_setup build test asan
  # shellcheck disable=SC2046,SC2086  # a word for each folder
  build_preset asan $(printf '%s_test ' $folders)
  run_ctest asan --tests-regex "^(${folders//$'\n'/|})/"
}

# Runs the unit tests that start the program's threads, under ThreadSanitizer. Tests on RocksDB are
# left out: the library is not instrumented, so its atomic operations would be reported as races.
test_threads() {
  cmd_setup build test
  build_preset tsan net_test load_test store_test
  local store='store/((ReadAhead|Shrinking)\.|.*\.ReadsBesideWrites/Mem)'
  run_ctest tsan --tests-regex "^(net/|load/(Run|Worker)\.|$store)" \
    --exclude-regex '^net/(ClientOutput|PeerQueue|TlsPair)\.'
}

# The Helm chart, the compose file and the image's entry point. It is not part of `test all`,
# because it needs programs from conda-forge.
test_containers() {
  local tools=$PWD/build/conda names=("$@") name
  if ! cmp -s tools/conda_packages.txt "$tools/packages.txt"; then
    command -v micromamba >/dev/null ||
      die "these tests need micromamba, to install tools/conda_packages.txt from conda-forge"
    say "installing tools/conda_packages.txt in $tools"
    micromamba create -y -q -p "$tools" --override-channels -c conda-forge \
      -f tools/conda_packages.txt
    cp tools/conda_packages.txt "$tools/packages.txt"
  fi
  if [ -n "${KVORUM_BIN:-}" ]; then cmd_setup containers; else build_program containers; fi
  [ $# -gt 0 ] || names=(chart compose pods)
  for name in "${names[@]}"; do
    say "tests/e2e/${name}_test.py"
    PATH=$tools/bin:$PATH python3 -B "tests/e2e/${name}_test.py" -v
  done
}

build_tests() {
  cmd_setup build test
  build_preset release kvorum unit_tests
}

# A simulated run must be the same, byte for byte, whichever compiler (release is GCC's, asan
# Clang's), whatever it was told.
compare_runs() {
  cmd_setup build test asan
  build_preset release sim_trace
  build_preset asan sim_trace
  say "seeds $1 to $2 on the release and asan builds"
  local preset
  for preset in release asan; do
    "build/$preset/src/sim/sim_trace" "$@" >"build/$preset/sim_trace.txt" ||
      die "the $preset build's run failed"
  done
  cmp build/release/sim_trace.txt build/asan/sim_trace.txt ||
    die "the same seeds ran differently on the two builds"
}

cmd_mutants() {
  cmd_setup build lint
  build_preset mutants kvorum
  say "mutation tests"
  python3 tests/mutants.py build/mutants/src/app/kvorum "$@"
  say "scenarios without their mechanisms"
  KVORUM_BIN=$PWD/build/mutants/src/app/kvorum python3 -B tests/e2e/lessons_test.py -k mutant
}

run_ctest() {
  local preset=$1
  shift
  say "tests of the $preset build"
  if [ "$preset" = tsan ] && command -v setarch >/dev/null; then
    # GCC 12's thread sanitizer cannot map its shadow memory where newer kernels randomise it.
    setarch "$(uname -m)" -R ctest --preset "$preset" "$@"
  else
    ctest --preset "$preset" "$@"
  fi
}
