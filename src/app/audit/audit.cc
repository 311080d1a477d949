// kvorum audit
#include <fmt/format.h>

#include <string>

#include "app/audit/auditor.h"
#include "app/common/address_flags.h"
#include "app/common/local_cluster/cluster_run.h"
#include "app/common/output_file.h"
#include "app/common/verbs.h"
#include "check/positions/file.h"
#include "check/positions/report.h"
#include "text/progress_line.h"

namespace kvorum::app {
namespace {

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

}  // namespace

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

}  // namespace kvorum::app
