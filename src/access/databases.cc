#include "access/databases.h"

#include <algorithm>

#include "base/parse.h"
#include "base/words.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::access {
namespace {

bool is_integer_text(ByteView text) {
  text.remove_prefix(text.starts_with('-') ? 1 : 0);
  return !text.empty() && text.find_first_not_of("0123456789") == ByteView::npos;
}

}  // namespace

Result<DatabaseSet> parse_databases(ByteView list) {
  if (list.empty() || list.ends_with(',')) {
    return fail(ErrorCode::kSyntax, "Syntax error");
  }
  DatabaseSet databases{.all = false};
  while (!list.empty()) {
    const auto item = take_until(list, ',');
    if (is_integer_text(item)) {
      const auto number = parse_number<std::int32_t>(item).value_or(-1);
      if (number < 0) {
        return fail(ErrorCode::kGeneric, "The provided database ID is out of range");
      }
      databases.numbers.insert(static_cast<std::uint32_t>(number));
    } else if (parse_keyspace(item, {}, 1)) {  // it is a valid name
      databases.names.emplace(item);
    } else {
      return fail(ErrorCode::kSyntax, "Syntax error");
    }
  }
  return databases;
}

std::string databases_text(const DatabaseSet& databases) {
  std::string list;
  for (const auto number : databases.numbers) {
    list.append(",").append(std::to_string(number));
  }
  for (const auto& name : databases.names) {
    list.append(",").append(name);
  }
  return databases.all ? "alldbs" : list.empty() ? "resetdbs" : "db=" + list.substr(1);
}

DatabaseSet common_databases(const DatabaseSet& a, const DatabaseSet& b) {
  if (a.all || b.all) {
    return a.all ? b : a;
  }
  auto common = a;
  std::erase_if(common.numbers, [&b](std::uint32_t number) { return !b.numbers.contains(number); });
  std::erase_if(common.names, [&b](const Bytes& name) { return !b.names.contains(name); });
  return common;
}

}  // namespace kvorum::access
