#include "app/common/shell/shell_maps.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/command_table.h"
#include "text/table.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kMaxFieldNameWidth = 40;  // a longer name shifts only its own line

// The first arguments of the commands that return a map or a list of maps.
constexpr ByteView kMapCommands[] = {"acl getuser",
                                     "acl log",
                                     "client trackinginfo",
                                     "config get",
                                     "hello",
                                     "hgetall",
                                     "kv.advise",
                                     "kv.conflicts",
                                     "kv.feed info",
                                     "kv.keyspace describe",
                                     "kv.keyspace list verbose",
                                     "kv.level",
                                     "kv.members",
                                     "kv.policy list",
                                     "kv.receipt",
                                     "kv.where",
                                     "memory stats",
                                     "xinfo consumers",
                                     "xinfo groups",
                                     "xinfo stream"};

bool returns_maps(std::span<const ByteView> args) {
  if (args.size() == 2 && same_word(args[1], "help") && !same_word(args[0], "hgetall") &&
      !same_word(args[0], "kv.where")) {
    return false;
  }
  std::string name;
  for (const auto arg : args.first(std::min<std::size_t>(args.size(), 3))) {
    name += (name.empty() ? "" : " ") + lower(arg);
    if (std::ranges::count(kMapCommands, name) > 0) {
      return true;
    }
  }
  return false;
}

bool has_named_fields(const wire::Reply& reply) {
  const auto& items = reply.elements;
  for (std::size_t i = 0; i < items.size(); i += 2) {
    if (items[i].type != wire::Reply::Type::kBulk) {
      return false;
    }
  }
  return !items.empty() && items.size() % 2 == 0;
}

bool is_list_of_maps(const wire::Reply& reply) {
  return !reply.elements.empty() && std::ranges::all_of(reply.elements, [&](const auto& item) {
    return has_named_fields(item) && item.elements[0].text == reply.elements[0].elements[0].text;
  });
}

// A string is quoted only if it would be ambiguous otherwise.
std::string map_cell(const wire::Reply& reply) {
  switch (reply.type) {
    case wire::Reply::Type::kNil:
      return "(nil)";
    case wire::Reply::Type::kInteger:
    case wire::Reply::Type::kBool:
      return fmt::to_string(reply.integer);
    case wire::Reply::Type::kArray:
    case wire::Reply::Type::kSet:
    case wire::Reply::Type::kMap: {
      std::vector<std::string> items(reply.elements.size());
      std::ranges::transform(reply.elements, items.begin(), map_cell);
      return fmt::format("[{}]", fmt::join(items, ", "));
    }
    default: {
      const auto& text = reply.text;
      auto quoted = quote(text);
      const bool is_plain = !text.empty() && quoted.size() == text.size() + 2 &&
                            text.find_first_of(" ([") == Bytes::npos;
      return is_plain ? text : quoted;
    }
  }
}

// The fields that all maps begin with are columns. The others follow as name=value.
std::string table_of_maps(const std::vector<wire::Reply>& maps, const std::string& indent) {
  const auto& first = maps.front().elements;
  TextRows rows(1);
  std::size_t shared = 0;
  const auto continues = [&](const wire::Reply& map) {
    return shared < map.elements.size() && map.elements[shared].text == first[shared].text;
  };
  for (; std::ranges::all_of(maps, continues); shared += 2) {
    rows[0].push_back(upper(map_cell(first[shared])));
  }
  for (const auto& map : maps) {
    auto& row = rows.emplace_back();
    for (std::size_t i = 0; i < map.elements.size(); i += 2) {
      const auto cell =
          (i < shared ? "" : map_cell(map.elements[i]) + '=') + map_cell(map.elements[i + 1]);
      if (i <= shared) {
        row.push_back(cell);
      } else {
        row.back() += ' ' + cell;
      }
    }
  }
  for (auto& row : rows) {
    row[0].insert(0, indent);
  }
  return text_table(rows, {});
}

// A field that is a list of maps becomes a table below the others.
std::string table_of_fields(const wire::Reply& map) {
  TextRows rows;
  std::string nested;
  for (std::size_t i = 0; i < map.elements.size(); i += 2) {
    const auto name = map_cell(map.elements[i]);
    if (const auto& value = map.elements[i + 1]; is_list_of_maps(value)) {
      nested += name + '\n' + table_of_maps(value.elements, "  ");
    } else {
      rows.push_back({name, map_cell(value)});
    }
  }
  return text_table(rows, {{.max_width = kMaxFieldNameWidth}}) + nested;
}

}  // namespace

std::optional<std::string> format_map_table(std::span<const ByteView> args,
                                            const wire::Reply& reply) {
  const bool is_map = has_named_fields(reply);
  if (!(is_map || is_list_of_maps(reply)) || !returns_maps(node::unwrapped(args))) {
    return std::nullopt;
  }
  auto text = is_map ? table_of_fields(reply) : table_of_maps(reply.elements, "");
  text.pop_back();
  return text;
}

}  // namespace kvorum::app
