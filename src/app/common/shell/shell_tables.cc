#include "app/common/shell/shell_tables.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <vector>

#include "app/common/shell/shell_clocks.h"
#include "base/shown_text.h"
#include "text/table.h"

namespace kvorum::app {
namespace {

// The value is the last column, because it can have any length.
class RecordTable {
 public:
  explicit RecordTable(const char* first_column)
      : lines_{{first_column, "VERSION", "EXPIRES", "VALUE"}} {}

  // `record` is [value, version, deadline], followed by "live" or "deleted" if it is leaderless.
  void add_record(const std::string& name, std::span<const wire::Reply> record) {
    if (record.size() < 3) {
      add_note(name, "unexpected reply");
      return;
    }
    const bool deleted = record.size() > 3 && record[3].text == "deleted";
    lines_.push_back({name, short_version(label(record[1])), expiry(record[2].integer),
                      deleted ? "(deleted)" : value(record[0])});
  }

  // Each is a record, or the reason why a node returned none.
  void add_records(const std::string& name, std::span<const wire::Reply> records) {
    if (records.empty()) {
      add_note(name, "nil");
    }
    for (const auto& record : records) {
      if (record.type == wire::Reply::Type::kArray) {
        add_record(name, record.elements);
      } else {
        add_note(name, record.is_nil() ? "nil" : printable(record.text));
      }
    }
  }

  std::string text() const {
    constexpr std::size_t kMaxWidth = 48;  // a longer cell shifts only its own line
    const TableColumn column{.max_width = kMaxWidth};
    auto out = text_table(lines_, {column, column, column});
    out.pop_back();
    return out;
  }

 private:
  void add_note(const std::string& name, const std::string& note) {
    lines_.push_back({name, "-", "-", "(" + note + ")"});
  }

  static std::string label(const wire::Reply& reply) {
    return reply.type == wire::Reply::Type::kInteger ? fmt::to_string(reply.integer)
                                                     : printable(reply.text);
  }

  static std::string expiry(std::int64_t unix_ms) {
    constexpr std::int64_t kYear10000Ms = 253'402'300'800'000;
    if (unix_ms < 0 || unix_ms >= kYear10000Ms) {
      return unix_ms < 0 ? "never" : fmt::format("{} ms", unix_ms);
    }
    return fmt::format("{:%Y-%m-%dT%H:%M:%S}Z",
                       fmt::gmtime(static_cast<std::time_t>(unix_ms / 1000)));
  }

  // A collection is written on one line.
  static std::string value(const wire::Reply& reply) {
    if (reply.is_nil()) {
      return "(nil)";
    }
    if (reply.type == wire::Reply::Type::kBulk) {
      return quote(reply.text);
    }
    if (reply.elements.empty() && reply.type != wire::Reply::Type::kArray) {
      return label(reply);
    }
    std::vector<std::string> items(reply.elements.size());
    std::ranges::transform(reply.elements, items.begin(), value);
    return fmt::format("[{}]", fmt::join(items, ", "));
  }

  TextRows lines_;
};

}  // namespace

std::string format_search_table(const wire::Reply& reply) {
  RecordTable table("NODE");
  for (const auto& node : reply.elements) {
    if (!node.elements.empty()) {
      table.add_records(fmt::to_string(node.elements[0].integer),
                        std::span(node.elements).subspan(1));
    }
  }
  if (reply.elements.empty()) {
    return "(no node has the key)";
  }
  const auto clocks = format_clock_table(reply);
  return clocks.empty() ? table.text() : table.text() + "\n\n" + clocks;
}

std::string format_dump_table(const wire::Reply& reply) {
  RecordTable table("KEY");
  for (const auto& entry : reply.elements) {
    const auto& cells = entry.elements;
    if (cells.size() == 2) {
      table.add_records(quote(cells[0].text), cells[1].elements);
    } else if (!cells.empty()) {
      table.add_record(quote(cells[0].text), std::span(cells).subspan(1));
    }
  }
  return reply.elements.empty() ? "(no keys)" : table.text();
}

}  // namespace kvorum::app
