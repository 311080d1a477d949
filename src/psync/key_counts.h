// Compares the keys of an export with the counts that the node has put at its beginning.
#pragma once

#include <cstdint>
#include <map>

#include "base/bytes.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/words.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {

class KeyCounts {
 public:
  void on_key(std::uint64_t database) { ++found_[database]; }
  void on_property(ByteView name) {
    if (name.starts_with(rdb::kKeyCountProperty)) {
      name.remove_prefix(rdb::kKeyCountProperty.size());
      const auto database = parse_number<std::uint64_t>(take_until(name, '='));
      expected_[database.value_or(0)] = parse_number<std::uint64_t>(name).value_or(0);
    }
  }

  Result<void> check() const {
    for (const auto& [database, expected] : expected_) {
      const auto keys = found_.contains(database) ? found_.at(database) : 0;
      if (keys != expected) {
        return fail(ErrorCode::kCorrupt,
                    "the node sent {} of the {} keys of database {}: it has a damaged replica",
                    keys, expected, database);
      }
    }
    return {};
  }

 private:
  std::map<std::uint64_t, std::uint64_t> expected_;
  std::map<std::uint64_t, std::uint64_t> found_;
};

}  // namespace kvorum::app::importer
