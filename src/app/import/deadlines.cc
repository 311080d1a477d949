#include "app/import/deadlines.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvorum::app::importer {
namespace {

constexpr std::int64_t kPostponementMs = std::int64_t{1} << 47;
constexpr std::int64_t kUnreachableMs = std::int64_t{1} << 60;  // later deadlines stay as they are

Result<void> restore_page(Target& target, const std::vector<wire::Reply>& keys) {
  std::vector<std::pair<ByteView, std::int64_t>> postponed;
  std::string refusal;
  const auto note_error = [&refusal](const wire::Reply& reply) {
    refusal = reply.is_error() ? reply.text : refusal;
  };
  for (const auto& key : keys) {
    target.send({"PEXPIRETIME", key.text}, [&](const wire::Reply& reply) {
      note_error(reply);
      if (reply.integer >= kPostponementMs && reply.integer < kUnreachableMs + kPostponementMs) {
        postponed.emplace_back(key.text, reply.integer - kPostponementMs);
      }
    });
  }
  return target.drain()
      .and_then([&] {
        for (const auto& [key, deadline_ms] : postponed) {
          target.send({"PEXPIREAT", key, std::to_string(deadline_ms)}, note_error);
        }
        return target.drain();
      })
      .and_then([&] {
        return refusal.empty() ? Result<void>()
                               : fail(ErrorCode::kIo, "the target refused a TTL: {}", refusal);
      });
}

}  // namespace

std::int64_t PostponedDeadlines::postpone(std::uint64_t database, std::int64_t deadline_ms) {
  include(database);
  return deadline_ms < kUnreachableMs ? std::max<std::int64_t>(deadline_ms, 0) + kPostponementMs
                                      : deadline_ms;
}

Result<void> PostponedDeadlines::restore(Target& target, Console& console) {
  std::uint64_t keys = 0;
  for (const auto database : databases_) {
    target.select(database);
    Bytes cursor = "0";
    do {
      auto restored =
          target.call({"SCAN", cursor, "COUNT", "4096"}).and_then([&](const wire::Reply& page) {
            cursor = page.elements.at(0).text;
            keys += page.elements.at(1).elements.size();
            return restore_page(target, page.elements.at(1).elements);
          });
      if (!restored) {
        return restored;
      }
      console.status("Activating TTLs: " + counted(keys, "key"));
    } while (cursor != "0");
  }
  return {};
}

}  // namespace kvorum::app::importer
