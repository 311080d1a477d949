#include "app/audit/audit_flags.h"

#include <CLI/CLI.hpp>
#include <memory>

#include "app/common/unit_flags.h"
#include "app/common/verbs.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

std::uint64_t parse_audit_sample(ByteView text) {
  const auto keys =
      text.starts_with("1/") ? parse_number<std::uint32_t>(text.substr(2)).value_or(0) : 0;
  if (keys == 0) {
    throw CLI::ValidationError("--sample", "must be 1/N, such as 1/100, or 1/1 for all keys");
  }
  return keys;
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
