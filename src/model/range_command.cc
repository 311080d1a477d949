#include "model/range_command.h"

#include <algorithm>

namespace kvorum {

KeyRange key_range_of(const Command& range) {
  auto keys = KeyRange::of_prefix(range.args[0]);
  range.has(kStartsAfter) ? keys.start_after(range.args[1]) : keys.start_at(range.args[1]);
  if (range.args.size() > 2) {
    keys.end_before(range.args[2]);
  }
  if (keys.high) {
    const Bytes shared(keys.low.begin(), std::ranges::mismatch(keys.low, *keys.high).in1);
    keys.prefix = shared.size() > keys.prefix.size() ? shared : keys.prefix;
  }
  return keys;
}

std::size_t page_keys_of(const Command& range) {
  return static_cast<std::size_t>(std::clamp<std::int64_t>(range.number2, 1, KeyPage::kMaxKeys));
}

Bytes listed_prefix(const Command& command) {
  if (command.op == Op::kRange) {
    return key_range_of(command).prefix;
  }
  const auto pattern = command.args.empty() ? ByteView() : command.args[0];
  Bytes prefix;
  for (std::size_t i = 0; i < pattern.size() && ByteView("*?[").find(pattern[i]) == ByteView::npos;
       ++i) {
    i += pattern[i] == '\\' && i + 1 < pattern.size() ? 1 : 0;
    prefix += pattern[i];
  }
  return prefix;
}

void reply_page(const KeyPage& page, ReplyWriter& reply) {
  reply.array(2);
  page.cursor ? reply.bulk(*page.cursor) : reply.nil();
  reply.array(page.keys.size());
  for (const auto& key : page.keys) {
    reply.bulk(key);
  }
}

}  // namespace kvorum
