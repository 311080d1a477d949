// Writes audit files.
#include <fmt/format.h>

#include "check/load/parts.h"
#include "check/positions/file.h"
#include "check/positions/json.h"

namespace kvorum::check::positions {

void write_history(const History& history, const std::function<void(std::string_view)>& sink) {
  constexpr std::size_t kPieceBytes = 1 << 16;
  std::string piece;
  const auto add_line = [&](const auto& write) {
    if (piece.size() >= kPieceBytes) {
      sink(piece);
      piece.clear();
    }
    JsonWriter json(piece);
    write(json.begin_object());
    json.end_object();
    piece += '\n';
  };
  add_line([&](JsonWriter& json) {
    json.member("format", kAuditFormat).member("version", kFileVersion);
    json.member("records", history.records());
    write_members(history.coverage, json);
  });
  for (const auto& request : history.requests) {
    add_line([&](JsonWriter& json) { write_members(history, request, json); });
  }
  for (const auto& change : history.sorted_changes()) {
    add_line([&](JsonWriter& json) {
      json.member("op", "change").member("key", fmt::format("{:x}", change.key));
      write_members(history.partitions[change.partition], json);
      json.member("position", fmt::to_string(change.index));
    });
  }
  sink(piece);
}

}  // namespace kvorum::check::positions
