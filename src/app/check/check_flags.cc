#include "app/check/check_flags.h"

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/verbs.h"

namespace kvorum::app {
namespace {

constexpr const char* kFooter = R"(Models, strongest first:
  linearizable          one total order, consistent with real time
  sequential            one total order, consistent with each client's order
  strict-serializable   transactions have one order, consistent with real time (= linearizable)
  serializable          transactions have one order
  snapshot-isolation    transactions read snapshots, and concurrent ones write different keys
  repeatable-read       Adya's: equal to serializable here. PostgreSQL's is snapshot-isolation
  transactional-causal  transactions read their whole causal past (also called tcc)
  read-committed        transactions read only committed writes
  causal (ccv), cm, cc  causal convergence, causal memory, weak causal consistency
  read-your-writes, monotonic-reads, monotonic-writes, writes-follow-reads; session: all four
  prefix                reads see a prefix of each key's order of writes
  bounded:200ms         reads are at most 200 ms old; bounded:5v: at most 5 versions behind
  quorum                with R + W > N, reads see the writes acknowledged before them
  convergence           the final reads agree on a fold of all writes (also called eventual)
  durability            no acknowledged write is missing in the final reads
  program-order         each client's lines are in its own order
  levels                each operation satisfies the level that it names
  queue                 no job is lost, invented, delivered twice or out of order
  all                   all models, and the strongest one that holds

For the files of `kvorum audit --out`:
  positions             each request's log position satisfies its level

Jepsen's workloads, one at a time:
  bank, counter, set, set-full, long-fork, mutex

Files: JSON Lines, Jepsen's EDN, JSON and logs, CSV; also gzipped. "-" is standard input.
A line per file: `FILE: ok|violation|unknown ops=N time=SECONDS`, and below a violation why.)";

}  // namespace

void add_check_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<CheckFlags>();
  auto* verb = app.add_subcommand("check", "Check recorded histories against consistency models");
  verb->footer(kFooter);
  verb->add_option("files", flags->files, "Recorded histories")->required();
  verb->add_option("-m,--model", flags->models, "Models, separated by commas, or `all`")
      ->capture_default_str();
  verb->add_option("--budget", flags->budget,
                   "Time limit per file; after it the verdict is unknown")
      ->capture_default_str();
  verb->add_option("--memory", flags->memory, "Memory limit of a search")->capture_default_str();
  verb->add_flag("--json", flags->json, "Print one JSON object per verdict");
  verb->add_option("--html", flags->html, "Write a page that shows the history and the violation");
  verb->add_option("--initial", flags->initial, "The initial value of a key. May be repeated")
      ->allow_extra_args(false);
  verb->add_option("--clock-error", flags->clock_error,
                   "Maximum skew between the recorders' clocks; widens every interval")
      ->capture_default_str();
  verb->add_flag("--together", flags->together, "The files are parts of one history");
  verb->add_flag("--stats", flags->stats,
                 "Print reads per key, the share of unknown outcomes, the concurrency");
  verb->callback([verb, flags, &exit_code] {
    for (const auto* flag : {"--budget", "--memory", "--html", "--initial", "--clock-error",
                             "--together", "--stats"}) {
      if (flags->history_flag.empty() && verb->count(flag) > 0) {
        flags->history_flag = flag;
      }
    }
    exit_code = check_files(*flags);
  });
}

}  // namespace kvorum::app
