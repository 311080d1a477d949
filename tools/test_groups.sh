# shellcheck shell=bash disable=SC2154  # `./dev` sources this file, and sets its variables
# The groups of `./dev test` (docs/internals/testing.md).

slow_modules='sim|lab|twin'  # whose unit tests `./dev test` leaves to the check
long_labels='more|topologies'  # of the tests that `./dev check` omits

# The libraries that have unit tests.
modules() { find src tests/twin -name '*_test.cc' | cut -d / -f 2 | sort -u; }

e2e_file() { echo tests/e2e/*/"$1"_test.py; }

# run_e2e NAME [unittest options]
run_e2e() { PYTHONPATH=$PWD/tests/e2e python3 -B "$(e2e_file "$1")" "${@:2}"; }

# Without an argument: the everyday tests, which are the unit tests and the real processes that
# matter most.
cmd_test() {
  local group groups
  begin_report
  mapfile -t groups < <(group_ages | cut -d ' ' -f 2-)
  case ${1:-} in
    '' | everyday) everyday_phases ;;
    all)
      check_phases
      for group in "${groups[@]}"; do
        if has_passed "$group"; then
          say "$group: has passed on this tree"
        else
          run_group "$group"
        fi
      done
      ;;
    oldest) run_group "${groups[0]}" ;;
    processes | topologies | simulations | sanitized | threads | fuzzed | mutants)
      run_group "$*"
      ;;
    lint) lint_phases ;;
    containers) phase containers "./dev test $*" test_containers "${@:2}" ;;
    *) phase "$1" "./dev test $*" test_preset "$@" ;;
  esac
  end_report
}

# A long group, with its arguments in the same word.
run_group() {
  local commit words
  read -ra words <<<"$1"
  commit=$(git rev-parse HEAD 2>/dev/null || true)
  say "test group: $1"
  phase "${1//\//-}" "./dev test $1" with_record "$1" "test_${words[0]}" "${words[@]:1}"
  if ! has_failed "${1//\//-}" && grep -qx "[^ #]* $1" $group_commits; then
    note_commit "$1" "$commit"
  fi
}

test_preset() {
  if [ "$1" = release ]; then build_tests; else cmd_build "$1"; fi
  if [[ $(ctest --preset "$@" -N -L "$long_labels|check") =~ \ (e2e|tools)/ ]]; then
    install_check_packages
  elif [[ $(ctest --preset "$@" -N) == *" e2e/"* ]]; then
    install_test_packages
  fi
  run_ctest "$@"
}

# What `./dev test` runs. The unit tests need no client library, so they answer first.
everyday_phases() {
  local selection=(--label-exclude "$long_labels|check") quick
  mapfile -t quick < <(modules | grep -Exv "$slow_modules")
  cmd_setup build unit
  phase build "./dev build" build_preset release kvorum e2e_libraries "${quick[@]/%/_test}"
  if ! has_failed build; then
    phase "unit tests" "./dev test" run_ctest release "${selection[@]}" \
      --exclude-regex "^(e2e|bench|$slow_modules)[/_]"
  fi
  phase packages "./dev setup test" install_test_packages
  if ! has_failed build || program_is_built; then
    phase "end-to-end tests" "./dev test" run_ctest release "${selection[@]}" --tests-regex ^e2e/
  fi
}

test_processes() {
  install_check_packages
  build_tests
  # First, so that no test times out over it.
  CMAKE_BUILD_PARALLEL_LEVEL=$(build_jobs) python3 -B tools/releases.py
  run_ctest release --label-regex more
}

test_topologies() {
  install_check_packages
  build_tests
  run_ctest release --label-regex topologies
}

# A range of seeds with each load, in blocks of 50 that are remembered separately.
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
  local load result=0
  say "seeds $1"
  for load in default $(sed -n 's/^KVORUM_SIM_RUN(\([a-z_]*\),.*/\1/p' src/sim/loads/*/load.def); do
    python3 -B tools/run_seeds.py "$report" "$program" "$1" "$load" || result=1
  done
  return $result
}

test_fuzzed() {
  compare_runs 1 12
  cmd_fuzz 10
}

# Unit tests under the sanitizers: of the folders that run whole `clusters`, of the other `parts`,
# or of all.
test_sanitized() {
  local clusters='sim|lab|app' folders
  folders=$(modules)
  case ${1:-} in
    '') ;;
    clusters) folders=$(grep -Ex "$clusters" <<<"$folders") ;;
    parts) folders=$(grep -Exv "$clusters" <<<"$folders") ;;
    *) die "test sanitized takes 'parts' or 'clusters', not '$1'" ;;
  esac
  cmd_setup build unit asan
  # shellcheck disable=SC2046,SC2086  # a word for each folder
  build_preset asan $(printf '%s_test ' $folders)
  run_ctest asan --tests-regex "^(${folders//$'\n'/|})/"
}

# Runs the unit tests that start the program's threads, under ThreadSanitizer. Tests on RocksDB are
# left out: the library is not instrumented, so its atomic operations would be reported as races.
test_threads() {
  cmd_setup build unit
  build_preset tsan net_test load_generator_test store_test
  local store='store/((ReadAhead|Shrinking)\.|.*\.ReadsBesideWrites/Mem)'
  run_ctest tsan --tests-regex "^(net/|load_generator/(Run|Worker)\.|$store)" \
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
    install_from_conda "$tools" -f tools/conda_packages.txt
    cp tools/conda_packages.txt "$tools/packages.txt"
  fi
  if [ -n "${KVORUM_BIN:-}" ]; then cmd_setup containers; else build_program containers; fi
  [ $# -gt 0 ] || names=(chart compose pods)
  for name in "${names[@]}"; do
    say "$(e2e_file "$name")"
    PATH=$tools/bin:$PATH run_e2e "$name" -v
  done
}

build_tests() {
  cmd_setup build unit
  build_preset release kvorum unit_tests fuzzers
}

# A simulated run must be the same, byte for byte, whichever compiler (release is GCC's, asan
# Clang's), whatever it was told.
compare_runs() {
  cmd_setup build unit asan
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

test_mutants() { cmd_mutants "$@"; }

cmd_mutants() {
  cmd_setup build lint
  build_preset mutants kvorum raft_test dynamo_test node_test store_test
  say "mutation tests"
  python3 tests/mutants.py build/mutants/src/app/kvorum "$@"
  say "scenarios without their mechanisms"
  KVORUM_BIN=$PWD/build/mutants/src/app/kvorum run_e2e lessons -k mutant
}

run_ctest() {
  say "tests of the $1 build"
  python3 -B tools/run_tests.py "$report" "$@"
}
