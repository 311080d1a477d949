# shellcheck shell=bash
# The phases of `./dev check` and `./dev test`. One that fails does not stop the others, and
# tools/report.py lists the failures at the end. `./dev` sources this file.

report=build/report
report_tool=$(dirname "${BASH_SOURCE[0]}")/report.py
failed_phases=()

begin_report() {
  rm -rf $report
  mkdir -p $report/failures
}

# phase NAME REPEAT COMMAND...: REPEAT is the command line that runs this phase alone. Never call
# it as a condition, where Bash would ignore the errors inside the command.
phase() {
  local log=$report/${1// /-}.log start=$SECONDS result='' before
  before=$(ls $report/failures)
  set +e
  (
    set -e
    "${@:3}"
  ) 2>&1 | tee "$log"
  [ "${PIPESTATUS[0]}" = 0 ] || result=' (failed)'
  set -e
  if [ -n "$result" ]; then
    failed_phases+=("$1")
    # Tests and seeds have added their own failures.
    [ "$before" != "$(ls $report/failures)" ] || python3 -B "$report_tool" $report "$1" "$2" "$log"
  fi
  printf '%6d s  %s%s\n' $((SECONDS - start)) "$1" "$result" >>$report/phases.txt
}

add_note() { echo "$1" >>$report/notes.txt; }

has_failed() { [[ " ${failed_phases[*]} " == *" $1 "* ]]; }

# Fails if a phase has.
end_report() {
  printf '%6d s  %s\n' $SECONDS total >>$report/phases.txt
  python3 -B "$report_tool" $report
}
