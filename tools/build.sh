# shellcheck shell=bash disable=SC2154  # `./dev` sources this file, and sets its variables
# Builds the presets of CMakePresets.json.

# One compiler for each core, as far as the memory allows: a large batch takes up to 3 GB.
build_jobs() {
  local memory limit
  memory=$(($(sed -n 's/^MemTotal: *\([0-9]*\) kB/\1/p' /proc/meminfo) * 1024))
  limit=$(cat /sys/fs/cgroup/memory.max 2>/dev/null || true)
  [[ ! $limit =~ ^[0-9]+$ ]] || memory=$((limit < memory ? limit : memory))
  limit=$((memory / 3000000000))
  echo $((limit < 1 ? 1 : limit < jobs ? limit : jobs))
}

# in_preset PRESET COMMAND...: configures the preset and runs the command, while no other build uses
# its directory. The compilers inherit the lock, so it lasts until an interrupted build has ended.
in_preset() (
  case $1 in
    dev | debug | release | package | asan | fuzz | tsan | mutants) ;;
    *) die "unknown preset '$1'; there are dev, debug, release, asan, fuzz, tsan, mutants" ;;
  esac
  mkdir -p "build/$1"
  exec 9<"build/$1"
  flock -n 9 || { say "waiting for another build of $1" && flock 9; }
  configure_preset "$1"
  "${@:2}"
)

configure_preset() {
  local preset=$1 log configure=(cmake --preset "$1" "-DKVORUM_BUILD_JOBS=$(build_jobs)")
  cmake --list-presets >/dev/null 2>&1 ||
    die "CMake is missing, or cannot read CMakePresets.json: kvorum needs $needs"
  say "building $preset"
  export CCACHE_SLOPPINESS=pch_defines,time_macros # so that ccache accepts precompiled headers
  # It recognizes a source in another clone, unless Clang's precompiled header has this one's paths.
  [ "$preset" = dev ] || export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
  log=$("${configure[@]}" 2>&1) || die "configuring $preset failed:"$'\n'"$log"
  case $log in
    # Another compiler than last time: CMake began anew and lost the preset's other settings.
    *"cache to be deleted"*) "${configure[@]}" >/dev/null || die "configuring failed" ;;
  esac
}

run_ninja() { python3 tools/build.py "build/$1" "$(build_jobs)" "${@:2}"; }

# Builds these targets of one preset.
build_preset() { in_preset "$1" run_ninja "$@"; }

# shellcheck disable=SC2120  # the other files pass further purposes
build_program() {
  cmd_setup build "$@"
  build_preset release kvorum
}

# Also after a build in which only tests failed to compile.
program_is_built() { python3 tools/build.py --is-built build/release kvorum; }

# Builds what a cluster and its operator need. The partial program completes itself when it is asked
# for more (src/app/partial/).
build_partial_program() {
  cmd_setup build "$@"
  in_preset release install_partial_program
}

install_partial_program() {
  ! program_is_built || return 0
  run_ninja release kvorum_partial
  cp ${program}_partial $program.new
  touch -d @1 $program.new # so that Ninja never takes it for the complete program
  mv -f $program.new $program
}

# Builds all that a preset is for; further arguments go to `cmake --build`.
cmd_build() {
  local preset=${1:-release}
  case $preset in
    program)
      [ $# -eq 1 ] || die "build program takes no further arguments"
      build_program
      return
      ;;
    dev | asan | fuzz) cmd_setup build unit microbench asan ;;
    *) cmd_setup build unit microbench ;;
  esac
  in_preset "$preset" cmake --build --preset "$preset" -j "$(build_jobs)" "${@:2}"
}
