// Writes audit files.
#include <fmt/format.h>

#include "check/load/parts.h"
#include "check/positions/file.h"
#include "check/positions/json.h"

namespace kvorum::check::positions {

void write_history(const History& history, const std::function<void(std::string_view)>& sink) {
  constexpr std::size_t kPieceBytes = 1 << 16;
  std::string piece;
  const auto add_line = [&](const std::string& members) {
    if (piece.size() >= kPieceBytes) {
      sink(piece);
      piece.clear();
    }
    piece.append("{").append(members).append("}\n");
  };
  add_line(fmt::format(R"("format":"{}","version":{},"records":{},{})", kAuditFormat, kFileVersion,
                       history.records(), json_members(history.coverage)));
  for (const auto& request : history.requests) {
    add_line(json_members(history, request));
  }
  for (const auto& change : history.sorted_changes()) {
    add_line(fmt::format(R"("op":"change","key":"{:x}",{},"position":"{}")", change.key,
                         json_members(history.partitions[change.partition]), change.index));
  }
  sink(piece);
}

}  // namespace kvorum::check::positions
