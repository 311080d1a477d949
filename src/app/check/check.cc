// `kvorum check`: judges recorded histories.
#include "app/check/check.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>

#include "app/verbs.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "check/judge.h"
#include "model/spelling.h"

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

std::string needs(std::string_view what, const std::string& word) {
  return fmt::format("'{}' is not {}", word, what);
}

struct CheckWords {
  std::string models = "linearizable";
  std::string budget = "60s";
  std::string memory = "4G";
  std::string clock_error = "0ms";
  std::vector<std::string> initial;
};

// Empty, or what is wrong.
std::string read_models(const std::string& words, CheckOptions& out) {
  std::size_t begin = 0;
  while (begin <= words.size()) {
    const auto end = std::min(words.find(',', begin), words.size());
    const auto word = words.substr(begin, end - begin);
    begin = end + 1;
    if (standard_spelling(word) == "all") {
      out.all = true;
    } else if (standard_spelling(word) == "positions") {
      out.positions = true;
    } else if (standard_spelling(word) == "session") {
      const auto guarantees = check::models_of({.kind = LevelKind::kSession});
      out.models.insert(out.models.end(), guarantees.begin(), guarantees.end());
    } else if (const auto model = check::parse_model(word)) {
      out.models.push_back(*model);
    } else {
      return needs("a model (kvorum check --help lists them)", word);
    }
  }
  for (const auto& model : out.models) {
    out.load.workload = check::workload_of(model.kind);
    if (out.load.workload != check::workload_of(out.models.front().kind)) {
      return fmt::format("'{}' and '{}' check different workloads", to_string(out.models.front()),
                         to_string(model));
    }
  }
  if (out.positions && (out.all || !out.models.empty())) {
    return "'positions' cannot be combined with other models";
  }
  return out.all && !out.models.empty() ? "'all' cannot be combined with other models" : "";
}

std::string read_words(const CheckWords& words, CheckOptions& out) {
  if (auto wrong = read_models(words.models, out); !wrong.empty()) {
    return wrong;
  }
  const auto budget = parse_duration(words.budget, {.bare_unit = 1s});
  const auto memory = parse_size(words.memory, {.round_down = true});
  const auto clock_error = parse_duration(words.clock_error);
  if (!budget) {
    return "--budget: " + budget.error().detail;
  }
  if (!memory) {
    return "--memory: " + memory.error().detail;
  }
  if (!clock_error) {
    return "--clock-error: " + clock_error.error().detail;
  }
  out.budget = *budget;
  out.memory = *memory;
  out.load.clock_error_ns = clock_error->count();
  for (const auto& word : words.initial) {
    const auto equals = word.find('=');
    if (equals == std::string::npos) {
      return needs("KEY=VALUE", word);
    }
    out.load.initial.emplace_back(word.substr(0, equals), word.substr(equals + 1));
  }
  if (!out.html.empty() && out.files.size() > 1 && !out.together) {
    return "--html shows one history: give one file, or add --together";
  }
  return {};
}

// The options that change the answer, and so belong into the command that repeats it.
std::string repeated(const CheckWords& words, const CheckOptions& options) {
  std::string out;
  const CheckWords usual;
  for (const auto& [name, word, standard] :
       {std::tuple("--budget", words.budget, usual.budget),
        std::tuple("--memory", words.memory, usual.memory),
        std::tuple("--clock-error", words.clock_error, usual.clock_error)}) {
    out += word == standard ? "" : fmt::format(" {} {}", name, shell_word(word));
  }
  for (const auto& word : words.initial) {
    out += " --initial " + shell_word(word);
  }
  return out + (options.together ? " --together" : "");
}

}  // namespace

void add_check_verb(CLI::App& app, int& exit_code) {
  const auto words = std::make_shared<CheckWords>();
  const auto options = std::make_shared<CheckOptions>();
  auto* verb = app.add_subcommand("check", "Check recorded histories against consistency models");
  verb->footer(kFooter);
  verb->add_option("files", options->files, "Recorded histories")->required();
  verb->add_option("-m,--model", words->models, "Models, separated by commas, or `all`")
      ->capture_default_str();
  verb->add_option("--budget", words->budget,
                   "Time limit per file; after it the verdict is unknown")
      ->capture_default_str();
  verb->add_option("--memory", words->memory, "Memory limit of a search")->capture_default_str();
  verb->add_flag("--json", options->json, "Print one JSON object per verdict");
  verb->add_option("--html", options->html,
                   "Write a page that shows the history and the violation");
  verb->add_option("--initial", words->initial, "The initial value of a key. May be repeated")
      ->allow_extra_args(false);
  verb->add_option("--clock-error", words->clock_error,
                   "Maximum skew between the recorders' clocks; widens every interval")
      ->capture_default_str();
  verb->add_flag("--together", options->together, "The files are parts of one history");
  verb->add_flag("--stats", options->stats,
                 "Print reads per key, the share of unknown outcomes, the concurrency");
  verb->callback([verb, words, options, &exit_code] {
    if (const auto wrong = read_words(*words, *options); !wrong.empty()) {
      exit_code = complain(kBadInput, wrong);
      return;
    }
    for (const auto* flag : {"--budget", "--memory", "--html", "--initial", "--clock-error",
                             "--together", "--stats"}) {
      if (options->positions && verb->count(flag) > 0) {
        exit_code =
            complain(kBadInput, fmt::format("{} does not apply to --model positions", flag));
        return;
      }
    }
    options->repeated = repeated(*words, *options);
    for (auto& file : options->files) {
      options->quoted_files.push_back(shell_word(file));
    }
    exit_code = run_check(*options);
  });
}

}  // namespace kvorum::app
