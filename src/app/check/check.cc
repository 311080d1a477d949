// `kvorum check`: judges recorded histories.
#include "app/check/check.h"

#include <fmt/format.h>

#include <chrono>

#include "app/check/check_flags.h"
#include "app/common/verbs.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "check/judge.h"
#include "model/spelling.h"

namespace kvorum::app {
namespace {

std::string needs(std::string_view what, const std::string& word) {
  return fmt::format("'{}' is not {}", word, what);
}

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

std::string read_words(const CheckFlags& words, CheckOptions& out) {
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
std::string repeated(const CheckFlags& words, const CheckOptions& options) {
  std::string out;
  const CheckFlags usual;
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

int check_files(const CheckFlags& flags) {
  CheckOptions options;
  options.files = flags.files;
  options.together = flags.together;
  options.json = flags.json;
  options.stats = flags.stats;
  options.html = flags.html;
  if (const auto wrong = read_words(flags, options); !wrong.empty()) {
    return complain(kBadInput, wrong);
  }
  if (options.positions && !flags.history_flag.empty()) {
    return complain(kBadInput, flags.history_flag + " does not apply to --model positions");
  }
  options.repeated = repeated(flags, options);
  for (auto& file : options.files) {
    options.quoted_files.push_back(shell_word(file));
  }
  return run_check(options);
}

}  // namespace kvorum::app
