// Writes audit files.
#include <fmt/format.h>

#include <algorithm>

#include "check/input/parts.h"
#include "check/positions/file.h"
#include "check/positions/json.h"

namespace kvorum::check::positions {
namespace {

void write_dots(const std::vector<AuditDot>& dots, JsonWriter& json) {
  json.key("dots").begin_array();
  for (const auto& dot : dots) {
    json.begin_object().member("replica", fmt::format("{:x}", dot.replica));
    json.member("counter", fmt::to_string(dot.counter)).end_object();
  }
  json.end_array();
}

}  // namespace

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
    const bool has_positions = std::ranges::all_of(history.requests, &Request::has_position);
    json.member("format", kAuditFormat);
    json.member("version", has_positions ? kFirstFileVersion : kFileVersion);
    json.member("records", history.records());
    write_members(history.coverage, json);
    if (!history.context_keys.empty()) {
      json.key("context_keys").begin_array();
      for (const auto key : history.context_keys) {
        json.begin_object().member("key", fmt::format("{:x}", key)).end_object();
      }
      json.end_array();
    }
  });
  for (std::uint32_t id = 0; id < history.requests.size(); ++id) {
    add_line([&](JsonWriter& json) {
      write_members(history, history.requests[id], json);
      if (const auto dots = history.dots.find(id); dots != history.dots.end()) {
        write_dots(dots->second, json);
      }
    });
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
