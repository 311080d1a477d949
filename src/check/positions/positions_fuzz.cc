// Any bytes as an audit file: it is rejected with its name, or it can be checked, reported and
// written again with the same findings.
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "check/positions/file.h"
#include "check/positions/report.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace positions = kvorum::check::positions;
  const auto history =
      positions::parse_history({reinterpret_cast<const char*>(data), size}, "fuzz");
  if (!history) {
    CHECK(history.error().detail.starts_with("fuzz:"));
    return 0;
  }
  const auto findings = positions::check(*history);
  CHECK(report_text(*history, findings).find('\x1b') == std::string::npos);
  CHECK(report_json(*history, findings).find('\n') == std::string::npos);
  std::string file;
  write_history(*history, [&file](std::string_view piece) { file += piece; });
  const auto again = positions::parse_history(file, "again");
  CHECK(again.has_value());
  CHECK_EQ(positions::check(*again).total.violations, findings.total.violations);
  return 0;
}
