// The databases that a selector allows: Valkey's rules db=, alldbs and resetdbs.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/bytes.h"
#include "base/error.h"

namespace kvorum::access {

// A keyspace that a request uses. One that does not exist may lack its number or its name.
struct Database {
  std::optional<std::uint32_t> number;
  ByteView name;
};

struct DatabaseSet {
  bool all = true;  // then both sets are empty
  std::set<std::uint32_t> numbers = {};
  std::set<Bytes, std::less<>> names = {};

  bool contains(const Database& database) const {
    return all || (database.number && numbers.contains(*database.number)) ||
           names.contains(database.name);
  }
  friend bool operator==(const DatabaseSet&, const DatabaseSet&) = default;
};

// The list after `db=`: numbers and keyspace names, separated by commas.
Result<DatabaseSet> parse_databases(ByteView list);
// The rule that produces the set: "alldbs", "resetdbs" or "db=1,2,orders".
std::string databases_text(const DatabaseSet& databases);
// Keeps a database only if both sets spell it in the same way, or one of them has all.
DatabaseSet common_databases(const DatabaseSet& a, const DatabaseSet& b);

}  // namespace kvorum::access
