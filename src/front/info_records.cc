#include "front/info_records.h"

#include "base/words.h"

namespace kvorum::front {

std::vector<InfoRecord> info_records(ByteView info, ByteView kind) {
  std::vector<InfoRecord> records;
  while (!info.empty()) {
    auto line = take_until(info, '\n');
    line = line.substr(0, line.find('\r'));
    const auto name = take_until(line, ':');
    if (!name.starts_with(kind) || name.find_first_of("0123456789") != kind.size()) {
      continue;
    }
    auto& record = records.emplace_back();
    while (!line.empty()) {
      auto value = take_until(line, ',');
      const auto field = take_until(value, '=');
      record[field] = value;
    }
  }
  return records;
}

}  // namespace kvorum::front
