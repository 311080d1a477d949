#include "app/common/shell/script_lines.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include "app/common/memory_guard.h"
#include "base/text_in.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kMaxScriptLineMiB = 256;

Result<Bytes> read_script_line(std::FILE* in) {
  Bytes line;
  for (int c = 0; (c = getc_unlocked(in)) != EOF && c != '\n';) {
    if (line.size() == kMaxScriptLineMiB << 20) {
      return fail(ErrorCode::kTooLong, "longer than the limit of {} MiB", kMaxScriptLineMiB);
    }
    line += static_cast<char>(c);
    if (c == '\0') {
      break;  // text_in() refuses it
    }
  }
  return std::ferror(in) != 0 ? fail(ErrorCode::kIo, "{}", std::strerror(errno))
                              : text_in(std::move(line));
}

Result<void> visit_script_lines(std::FILE* in, const std::string& name,
                                const ScriptLineVisitor& visit) {
  for (std::size_t number = 1; std::feof(in) == 0; ++number) {
    const auto line = read_script_line(in);
    if (!line) {
      return fail(line.error().code, "{}:{}: {}", name, number, line.error().detail);
    }
    if (!line->empty() && !visit(*line, number)) {
      break;
    }
  }
  return {};
}

}  // namespace

Result<void> for_each_script_line(std::FILE* in, const std::string& name,
                                  const ScriptLineVisitor& visit) {
  const MemoryGuard guard(name);
  if (const auto start = std::ftell(in); start >= 0) {
    if (auto checked = visit_script_lines(in, name, [](auto, auto) { return true; }); !checked) {
      return checked;
    }
    std::fseek(in, start, SEEK_SET);
  }
  return visit_script_lines(in, name, visit);
}

}  // namespace kvorum::app
