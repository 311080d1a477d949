// kvorum audit
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "app/address_flags.h"
#include "app/audit/auditor.h"
#include "app/backup/output_file.h"
#include "app/cluster/cluster_run.h"
#include "app/unit_flags.h"
#include "app/verbs.h"
#include "base/parse.h"
#include "check/positions/file.h"
#include "check/positions/report.h"
#include "text/progress_line.h"

namespace kvorum::app {
namespace {

struct AuditFlags {
  ClusterAddress address;
  AuditOptions options;
  std::string out;
  bool json = false;
};

std::uint64_t parse_audit_sample(ByteView text) {
  const auto keys =
      text.starts_with("1/") ? parse_number<std::uint32_t>(text.substr(2)).value_or(0) : 0;
  if (keys == 0) {
    throw CLI::ValidationError("--sample", "must be 1/N, such as 1/100, or 1/1 for all keys");
  }
  return keys;
}

// Never kFailed, which means a violation.
int report_audit_error(const Error& error) {
  const bool is_bad_input = error.code == ErrorCode::kConfig || error.code == ErrorCode::kNoAuth ||
                            error.code == ErrorCode::kNoPerm ||
                            error.code == ErrorCode::kLoginRefused;
  return complain(is_bad_input ? kBadInput : kUndecided, error.detail);
}

Result<void> save_audit(const check::positions::History& history, OutputFile& file) {
  const ProgressLine progress("writing the records");
  Result<void> written;
  check::positions::write_history(history, [&](ByteView piece) {
    if (written) {
      written = file.write(piece);
    }
  });
  return written ? file.commit() : written;
}

check::Answer print_audit_report(const check::positions::History& history, bool json) {
  const auto findings = [&history] {
    const ProgressLine progress("checking");
    return check::positions::check(history);
  }();
  const auto text = json ? report_json(history, findings) + '\n' : report_text(history, findings);
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
  return findings.answer;
}

int run_audit(AuditFlags& flags) {
  if (const auto resolved = resolve_address(flags.address); !resolved) {
    return report_audit_error(resolved.error());
  }
  OutputFile file;
  if (const auto opened = flags.out.empty() ? Result<void>() : file.open(flags.out); !opened) {
    return report_audit_error(opened.error());
  }
  if (flags.options.prefix.ends_with('*')) {
    complain(kOk, "warning: --prefix is not a pattern, so its * matches only a *");
  }
  hold_signals();
  const auto audit = record_audit(candidate_endpoints(flags.address), flags.options);
  if (!audit) {
    return report_audit_error(audit.error());
  }
  const auto saved = flags.out.empty() ? Result<void>() : save_audit(audit->history, file);
  const auto answer = print_audit_report(audit->history, flags.json);
  int exit_code = answer == check::Answer::kOk ? kOk : kUndecided;
  if (audit->shortfall) {
    exit_code = complain(kUndecided, "the audit is incomplete: " + *audit->shortfall);
  }
  if (!saved || std::ferror(stdout) != 0) {
    exit_code = complain(kBadInput, saved ? "cannot write the report" : saved.error().detail);
  }
  return answer == check::Answer::kViolation ? kFailed : exit_code;
}

}  // namespace

void add_audit_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<AuditFlags>();
  auto* audit = app.add_subcommand(
      "audit", "Check live requests against their consistency levels, and count stale reads");
  add_address_flags(audit, flags->address);
  add_duration_flag(
      audit, "--for", kTimeLimitRules, [flags](Duration time) { flags->options.duration = time; },
      "How long to record; Ctrl-C ends it early (default 60s)");
  audit->add_option("--prefix", flags->options.prefix, "Record only keys that start with this")
      ->type_name("PREFIX");
  audit
      ->add_option_function<std::string>(
          "--sample",
          [flags](const std::string& text) { flags->options.sample = parse_audit_sample(text); },
          "Record one of N keys (default: as many as yield about 2,000 records a second)")
      ->type_name("1/N");
  audit->add_option("--out", flags->out, "Save the records, for `kvorum check --model positions`")
      ->check([](const std::string& path) {
        return path.empty() || path == "-" ? "must name a file" : "";
      });
  audit->add_flag("--json", flags->json, "Print the report as JSON");
  audit->callback([flags, &exit_code] { exit_code = run_audit(*flags); });
}

}  // namespace kvorum::app
