#include "sim/loads/feeds/feed_check.h"

#include <fmt/format.h>

#include <utility>

#include "base/parse.h"
#include "base/words.h"

namespace kvorum::sim {
namespace {

std::optional<std::string> feed_string(const wire::Reply& reply) {
  return reply.is_nil() ? std::nullopt : std::optional<std::string>(reply.text);
}

std::pair<std::uint64_t, std::uint64_t> parse_feed_id(ByteView id) {
  const auto ms = parse_number<std::uint64_t>(take_until(id, '-'));
  return {ms.value_or(0), parse_number<std::uint64_t>(id).value_or(0)};
}

std::string describe_feed_entry(const FeedEntry& entry) {
  return fmt::format("{} ({} {} {:.20})", entry.id, entry.event, entry.key,
                     entry.value.value_or(""));
}

}  // namespace

std::vector<FeedEntry> feed_entries_in_range(const wire::Reply& reply) {
  std::vector<FeedEntry> entries;
  for (const auto& element : reply.elements) {
    const auto& fields = element.elements.at(1);
    const auto& version = wire::field_of(fields, "version");
    entries.push_back({element.elements[0].text, wire::field_of(fields, "event").text,
                       wire::field_of(fields, "key").text, version.text,
                       feed_string(wire::field_of(fields, "value"))});
  }
  return entries;
}

std::vector<FeedEntry> feed_entries_in_read(const wire::Reply& reply) {
  return reply.elements.empty() ? std::vector<FeedEntry>()
                                : feed_entries_in_range(reply.elements[0].elements.at(1));
}

bool is_later_id(ByteView id, ByteView earlier) {
  return parse_feed_id(id) > parse_feed_id(earlier);
}

std::uint64_t epoch_of_id(ByteView id) {
  constexpr std::uint64_t kIdsPerEpoch = 1'000'000'000;
  return parse_feed_id(id).second / kIdsPerEpoch;
}

std::string FeedOrder::record(const std::string& position, const FeedEntry& entry) {
  if (!is_later_id(entry.id, position)) {
    return fmt::format("a reader at {} got {}", position, describe_feed_entry(entry));
  }
  const auto& first = next_.try_emplace(position, entry).first->second;
  if (first != entry) {
    return fmt::format("after {}, one reader got {}, and another {}", position,
                       describe_feed_entry(first), describe_feed_entry(entry));
  }
  return {};
}

FeedCopy::FeedCopy(const std::vector<std::string>& keys, const wire::Reply& values) {
  for (std::size_t i = 0; i < keys.size(); ++i) {
    records_[keys[i]].value = feed_string(values.elements.at(i));
  }
}

std::string FeedCopy::apply(const FeedEntry& entry) {
  const bool is_put = entry.event == "put";
  if (!is_put && entry.event != "del" && entry.event != "expired" && entry.event != "evicted") {
    return "a reader got " + describe_feed_entry(entry);
  }
  const auto before = std::exchange(records_[entry.key], Record{entry.value, true, is_put});
  if (!before.is_from_entry) {
    return {};
  }
  const auto count = parse_number<std::uint64_t>(before.value.value_or("0")).value_or(0);
  const bool is_counter = entry.key.find(kFeedCounterMarker) != std::string::npos;
  if (is_put ? is_counter && entry.value != fmt::to_string(count + 1) : !before.exists) {
    return fmt::format("{} follows the value {:.20}", describe_feed_entry(entry),
                       before.value.value_or("nil"));
  }
  return {};
}

std::string FeedCopy::compare(const std::vector<std::string>& keys,
                              const wire::Reply& values) const {
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto actual = feed_string(values.elements.at(i));
    const auto found = records_.find(keys[i]);
    if (found != records_.end() && found->second.value != actual) {
      return fmt::format("{} is {:.20}, but {:.20} in a reader's copy", keys[i],
                         actual.value_or("nil"), found->second.value.value_or("nil"));
    }
  }
  return {};
}

}  // namespace kvorum::sim
