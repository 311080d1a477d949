#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <set>
#include <sstream>

#include "app/check/check.h"
#include "app/check/run_logs.h"
#include "app/common/files.h"
#include "app/common/memory_guard.h"
#include "app/common/shell/shell_line.h"
#include "app/common/verbs.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "check/initial.h"
#include "check/judge.h"
#include "check/positions/file.h"
#include "check/positions/report.h"
#include "check/report/report.h"
#include "check/stats.h"
#include "text/json_writer.h"
#include "text/progress_line.h"

namespace kvorum::app {
namespace {

constexpr std::chrono::seconds kWeakerBudget{5};  // to name a model that a bad history satisfies

using Clock = std::chrono::steady_clock;

// Bad input before a violation before an unknown answer before ok.
int worse(int a, int b) {
  const auto rank = [](int code) {
    switch (code) {
      case kBadInput:
        return 3;
      case kFailed:
        return 2;
      case kUndecided:
        return 1;
      default:
        return 0;
    }
  };
  return rank(a) >= rank(b) ? a : b;
}

int code_of(check::Answer answer) {
  switch (answer) {
    case check::Answer::kOk:
      return kOk;
    case check::Answer::kViolation:
      return kFailed;
    case check::Answer::kUnknown:
      return kUndecided;
  }
  return kUndecided;
}

void print(const std::string& text) { std::fwrite(text.data(), 1, text.size(), stdout); }
void print_lines(const std::string& text) { print(printable(text, "\n")); }

bool write_page(const std::string& path, const std::string& bytes) {
  close_to_others(path);
  auto* file = std::fopen(path.c_str(), "wb");
  if (file == nullptr) {
    return false;
  }
  const bool written = std::fwrite(bytes.data(), 1, bytes.size(), file) == bytes.size();
  return std::fclose(file) == 0 && written;
}

std::string strongest_json(const std::string& model) {
  std::string out;
  JsonWriter(out).begin_object().member("strongest", model).end_object();
  return out + '\n';
}

// Standard input may be the terminal itself.
Result<check::History> load_with_progress(const std::vector<std::string>& files,
                                          const check::LoadOptions& options) {
  std::optional<ProgressLine> progress;
  if (std::ranges::count(files, "-") == 0) {
    progress.emplace("reading " + files.front());
  }
  return check::load(files, options);
}

// One history, judged and reported.
class Judgement {
 public:
  Judgement(const CheckOptions& options, const check::History& history, std::string files)
      : options_(options), history_(history), files_(std::move(files)) {}

  int run() {
    const int code = options_.all ? run_all() : run_each();
    if (history_.passed_over > 0 && !options_.json) {
      print(fmt::format("  nemesis events ignored: {}\n", history_.passed_over));
    }
    if (options_.stats) {
      const auto stats = to_string(check::stats_of(history_));
      print(options_.json ? "" : fmt::format("  {}\n", stats));
    }
    return worse(code, draw());
  }

 private:
  check::Budget budget() const { return {options_.budget, options_.memory}; }

  ProgressLine show_progress(const std::string& activity) const {
    return ProgressLine(fmt::format("{}: {} operations, {}", history_.source,
                                    history_.operations.size(), activity));
  }

  check::Verdict check_one(const check::Model& model) const {
    const auto progress = show_progress(fmt::format("checking {} for up to {}", to_string(model),
                                                    format_duration(options_.budget)));
    const auto begin = Clock::now();
    auto verdict = judge_recording(history_, model, budget());
    verdict.seconds = std::chrono::duration<double>(Clock::now() - begin).count();
    return verdict;
  }

  check::Ranking check_all() const {
    const auto progress = show_progress("checking all models");
    return judge_all(history_, budget());
  }

  int run_each() {
    int code = kOk;
    for (const auto& model : options_.models) {
      const auto verdict = check_one(model);
      const auto weaker =
          verdict.answer == check::Answer::kViolation ? weaker_than(model) : std::string();
      if (options_.json) {
        print(explain_json(history_, verdict, weaker, command(model)) + '\n');
      } else {
        print(line(verdict, options_.models.size() > 1));
        print_lines(explain_text(history_, verdict, weaker, command(model)));
        print_lines(hint(verdict));
        if (verdict.answer == check::Answer::kOk && !verdict.detail.empty()) {
          print_lines(fmt::format("  {}\n", verdict.detail));
        }
      }
      keep_for_page(verdict, weaker);
      code = worse(code, code_of(verdict.answer));
    }
    return code;
  }

  int run_all() {
    const auto ranking = check_all();
    bool undecided = false;
    for (const auto& verdict : ranking.verdicts) {
      undecided |= verdict.answer == check::Answer::kUnknown;
      if (options_.json) {
        print(explain_json(history_, verdict, {}, command(verdict.model)) + '\n');
      } else {
        print(line(verdict, true));
        if (verdict.answer == check::Answer::kViolation) {
          print_lines(fmt::format("  {}\n", verdict.sentence));
        }
      }
      keep_for_page(verdict, {});
    }
    const auto strongest = ranking.strongest ? to_string(*ranking.strongest) : "none";
    print(options_.json ? strongest_json(strongest) : fmt::format("strongest={}\n", strongest));
    print(options_.json || !page_ ? std::string() : hint(*page_));
    page_weaker_ = strongest;
    if (ranking.strongest && page_->answer == check::Answer::kUnknown) {
      // One model that holds is enough, so an unknown answer does not decide the exit code.
      const auto proven = std::ranges::find(all_, *ranking.strongest, &check::Verdict::model);
      page_ = proven == all_.end() ? *page_ : *proven;
    }
    return ranking.strongest ? kOk : undecided ? kUndecided : kFailed;
  }

  std::string hint(const check::Verdict& verdict) const {
    const auto initial = unstated_initial(history_, verdict);
    if (!initial || options_.load.workload != check::WorkloadKind::kGeneral) {
      return {};
    }
    const auto& [key, value] = *initial;
    return fmt::format("  if {} held {} before the first operation: --initial {}\n",
                       check::shown(history_.texts[key]), check::shown(history_.texts[value]),
                       shell_word(history_.texts[key] + '=' + history_.texts[value]));
  }

  std::string line(const check::Verdict& verdict, bool name_model) const {
    auto out = fmt::format("{}: {} ops={} time={:.3f}", printable(history_.source),
                           to_string(verdict.answer), history_.operations.size(), verdict.seconds);
    out += verdict.answer == check::Answer::kUnknown ? " reason=" + verdict.reason : "";
    return out + (name_model ? " model=" + to_string(verdict.model) : "") + '\n';
  }

  // The strongest model that holds where this one does not; empty: none is known.
  std::string weaker_than(const check::Model& model) const {
    if (check::workload_of(model.kind) != check::WorkloadKind::kGeneral) {
      return {};
    }
    const auto progress = show_progress("looking for a weaker model that holds");
    const auto time = std::min<std::chrono::nanoseconds>(options_.budget, kWeakerBudget);
    const auto strongest = strongest_model(history_, {time, options_.memory});
    return strongest && *strongest != model ? to_string(*strongest) : std::string();
  }

  std::string command(const check::Model& model) const {
    return fmt::format("{} check --model {}{}{}", program_word(), to_string(model),
                       options_.repeated, files_);
  }

  // The page shows the first of the worst answers, which decides the exit code.
  void keep_for_page(const check::Verdict& verdict, const std::string& weaker) {
    all_.push_back(verdict);
    const int shown = page_ ? code_of(page_->answer) : kOk;
    if (!page_ || worse(shown, code_of(verdict.answer)) != shown) {
      page_ = verdict;
      page_weaker_ = weaker;
    }
  }

  int draw() const {
    if (options_.html.empty() || !page_) {
      return kOk;
    }
    const auto page = explain_html(history_, *page_, page_weaker_, command(page_->model),
                                   all_.size() > 1 ? all_ : std::vector<check::Verdict>());
    if (!write_page(options_.html, page)) {
      return complain(kBadInput, fmt::format("{}: {}", options_.html, std::strerror(errno)));
    }
    return kOk;
  }

  const CheckOptions& options_;
  const check::History& history_;
  std::string files_;
  std::vector<check::Verdict> all_;
  std::optional<check::Verdict> page_;
  std::string page_weaker_;
};

int check_files(const CheckOptions& options, const std::vector<std::string>& files,
                const std::string& quoted_files) {
  const MemoryGuard guard(fmt::to_string(fmt::join(files, " ")));
  auto load = options.load;
  if (!logs_of_same_run(files.front()).empty()) {
    const auto initial = initial_values_of_run(files.front());
    load.initial.insert(load.initial.begin(), initial.begin(), initial.end());
  }
  auto history = load_with_progress(files, load);
  if (history && files.size() > 1 && options.files.size() == 1) {
    history->source = options.files.front();
  }
  if (!history) {
    return complain(kBadInput, history.error().detail);
  }
  for (const auto& warning : history->warnings) {
    complain(kOk, "warning: " + warning);
  }
  return Judgement(options, *history, quoted_files).run();
}

int check_audit_file(const std::string& file, bool json) {
  const MemoryGuard guard(file);
  std::optional<ProgressLine> progress;
  if (file != "-") {
    progress.emplace("checking " + printable(file));
  }
  const auto history = check::positions::load_history(file);
  if (!history) {
    progress.reset();
    return complain(kBadInput, history.error().detail);
  }
  const auto begin = Clock::now();
  const auto findings = check::positions::check(*history);
  const std::chrono::duration<double> time = Clock::now() - begin;
  progress.reset();
  if (json) {
    print(report_json(*history, findings, file) + '\n');
  } else {
    print(fmt::format("{}: {} ops={} time={:.3f}{}\n", printable(file), to_string(findings.answer),
                      history->requests.size(), time.count(),
                      findings.answer == check::Answer::kUnknown ? " reason=unsupported" : ""));
    std::istringstream report(report_text(*history, findings));
    for (std::string line; std::getline(report, line);) {
      print(line.empty() ? "\n" : fmt::format("  {}\n", line));
    }
  }
  std::fflush(stdout);
  return code_of(findings.answer);
}

}  // namespace

int run_check(const CheckOptions& options) {
  int code = kOk;
  if (options.positions) {
    for (const auto& file : options.files) {
      code = worse(code, check_audit_file(file, options.json));
    }
    return code;
  }
  if (options.together) {
    std::string all;
    for (const auto& file : options.quoted_files) {
      all += ' ' + file;
    }
    return check_files(options, options.files, all);
  }
  std::set<std::vector<std::string>> runs;
  for (std::size_t i = 0; i < options.files.size(); ++i) {
    auto files = logs_of_same_run(options.files[i]);
    if (files.size() < 2) {
      files = {options.files[i]};
    } else if (runs.insert(files).second) {
      complain(kOk,
               fmt::format("note: the {} logs of this run are checked --together", files.size()));
    } else {
      continue;
    }
    code = worse(code, check_files(options, files, ' ' + options.quoted_files[i]));
    std::fflush(stdout);
  }
  return code;
}

}  // namespace kvorum::app
