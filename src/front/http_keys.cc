// GET /v1/keys: a page of the keys that match a pattern and that the user may read, each with its
// type, TTL and size.

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/words.h"
#include "front/api_json.h"
#include "front/http_console.h"
#include "model/keyspaces/partitions.h"

namespace kvorum::front {
namespace {

struct SkippedSlots {
  std::uint16_t first = 0;
  std::uint16_t last = 0;
};

// Parses ascending ranges, such as "0-4095,8192-12287".
std::optional<std::vector<SkippedSlots>> parse_skipped_slots(ByteView text) {
  std::vector<SkippedSlots> ranges;
  while (!text.empty()) {
    auto range = take_until(text, ',');
    const auto first = parse_number<std::uint16_t>(take_until(range, '-'));
    const auto last = parse_number<std::uint16_t>(range);
    if (!first || !last || *first > *last || *last >= kSlotCount ||
        (!ranges.empty() && *first <= ranges.back().last)) {
      return std::nullopt;
    }
    ranges.push_back({*first, *last});
  }
  return ranges;
}

class KeysExchange final : public Exchange {
 public:
  KeysExchange(Ask ask, Bytes pattern, Bytes cursor, std::vector<SkippedSlots> skipped)
      : Exchange(std::move(ask)),
        pattern_(std::move(pattern)),
        cursor_(std::move(cursor)),
        skipped_(std::move(skipped)) {}

  Step begin() override { return skip_slots() ? scan() : Step(respond()); }
  bool one_step() const override { return false; }
  std::size_t held() const override { return key_bytes_; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    if (stage_ == Stage::kTypes) {
      return on_types(replies);
    }
    if (stage_ == Stage::kSizes) {
      return on_sizes(replies);
    }
    auto& [reply, error] = replies.front();
    if (error) {
      return error_response(*error);
    }
    return stage_ == Stage::kScan ? on_scanned(reply.elements) : on_filtered(reply.elements);
  }

 private:
  enum class Stage : std::uint8_t { kScan, kFilter, kTypes, kSizes };
  // What could not be read stays empty, and the key is listed without it.
  struct Key {
    Bytes name;
    Bytes type;
    std::optional<std::int64_t> ttl_ms;
    std::optional<std::int64_t> size;
  };

  static constexpr std::size_t kPageKeys = 50;
  static constexpr std::size_t kMaxScanCount = 2048;
  static constexpr int kMaxScans = 40;

  // Empty for an unknown type.
  static ByteView size_command(ByteView type) {
    constexpr std::pair<ByteView, ByteView> kCommands[] = {
        {"string", "STRLEN"}, {"hash", "HLEN"},  {"list", "LLEN"},
        {"set", "SCARD"},     {"zset", "ZCARD"}, {"stream", "XLEN"}};
    for (const auto& [name, command] : kCommands) {
      if (name == type) {
        return command;
      }
    }
    return {};
  }

  // Moves the cursor past the skipped slots. Returns false, with the cursor "0", if no slot
  // follows. A SCAN reads only one partition, so it never enters a skipped partition by itself.
  bool skip_slots() {
    auto slot = parse_number<std::uint64_t>(cursor_).value_or(0) >> kCursorSlotShift;
    for (const auto& [first, last] : skipped_) {
      if (slot >= first && slot <= last) {
        slot = last + 1U;
        cursor_ = std::to_string((slot % kSlotCount) << kCursorSlotShift);
        if (slot == kSlotCount) {
          return false;
        }
      }
    }
    return true;
  }

  // COUNT doubles with each call, so a dense match overfills the page little, and a sparse one
  // advances quickly.
  Step scan() {
    stage_ = Stage::kScan;
    ++scans_;
    const auto count = std::exchange(count_, std::min(2 * count_, kMaxScanCount));
    return std::vector<Words>{
        at_level({"SCAN", cursor_, "MATCH", pattern_, "COUNT", std::to_string(count)})};
  }

  // SCAN ignores the user's key patterns. Trying each key instead would flood the ACL log.
  Step on_scanned(std::vector<wire::Reply>& reply) {
    if (reply.size() != 2) {
      return error_response(500, "ERR", "the node returned an invalid SCAN reply");
    }
    cursor_ = std::move(reply[0].text);
    if (reply[1].elements.empty()) {
      return continue_page();
    }
    stage_ = Stage::kFilter;
    std::vector<Words> commands(1, Words{"KV.READABLE"});
    for (auto& key : reply[1].elements) {
      commands.front().push_back(std::move(key.text));
    }
    return commands;
  }

  Step on_filtered(std::vector<wire::Reply>& readable) {
    for (auto& key : readable) {
      key_bytes_ += key.text.size();
      keys_.emplace_back().name = std::move(key.text);
    }
    return continue_page();
  }

  Step continue_page() {
    if (cursor_ != "0" && skip_slots() && keys_.size() < kPageKeys && scans_ < kMaxScans) {
      return scan();
    }
    stage_ = Stage::kTypes;
    std::vector<Words> commands;
    for (const auto& key : keys_) {
      commands.push_back(at_level({"TYPE", key.name}));
      commands.push_back(at_level({"PTTL", key.name}));
    }
    return run_or_respond(std::move(commands));
  }

  Step on_types(const std::vector<ReplyTree::Taken>& replies) {
    stage_ = Stage::kSizes;
    std::vector<Words> commands;
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      auto& key = keys_[i];
      const auto& type = replies[2 * i];
      const auto& ttl = replies[2 * i + 1];
      key.type = type.error ? Bytes() : type.reply.text;
      if (!ttl.error && ttl.reply.integer >= -1) {
        key.ttl_ms = ttl.reply.integer;
      }
      if (const auto command = size_command(key.type); !command.empty()) {
        commands.push_back(at_level({Bytes(command), key.name}));
      }
    }
    std::erase_if(keys_, [](const Key& key) { return key.type == "none"; });  // deleted meanwhile
    return run_or_respond(std::move(commands));
  }

  Step on_sizes(const std::vector<ReplyTree::Taken>& replies) {
    auto size = replies.begin();
    for (auto& key : keys_) {
      if (!size_command(key.type).empty()) {
        if (!size->error) {
          key.size = size->reply.integer;
        }
        ++size;
      }
    }
    return respond();
  }

  Step run_or_respond(std::vector<Words> commands) const {
    return commands.empty() ? Step(respond()) : Step(std::move(commands));
  }

  HttpResponse respond() const {
    return object_response(200, [this](JsonWriter& json) {
      json.key("keys").begin_array();
      for (const auto& key : keys_) {
        json.begin_object().raw(json_field("key", key.name));
        if (!key.type.empty()) {
          json.member("type", key.type);
        }
        if (key.ttl_ms) {
          json.member("ttl_ms", *key.ttl_ms);
        }
        if (key.size) {
          json.member("size", *key.size);
        }
        json.end_object();
      }
      json.end_array().member("cursor", cursor_ == "0" ? std::nullopt : std::optional(cursor_));
    });
  }

  Bytes pattern_;
  Bytes cursor_;
  std::vector<SkippedSlots> skipped_;
  Stage stage_ = Stage::kScan;
  int scans_ = 0;
  std::size_t count_ = kPageKeys;  // of the next SCAN
  std::vector<Key> keys_;
  std::size_t key_bytes_ = 0;
};

}  // namespace

Routed keys_exchange(const HttpRequest& request, const HttpTarget& target) {
  constexpr ByteView kQuery[] = {"match", "cursor", "skip"};
  auto ask = parse_ask(request, target, kQuery);
  if (!ask) {
    return error_response(ask.error());
  }
  const auto* cursor = target.find("cursor");
  if (cursor != nullptr && !parse_number<std::uint64_t>(*cursor)) {
    return error_response(Error{ErrorCode::kInvalidCursor, {}});
  }
  const auto* skip = target.find("skip");
  auto skipped = parse_skipped_slots(skip == nullptr ? ByteView() : ByteView(*skip));
  if (!skipped) {
    return error_response(400, "ERR",
                          "skip must list ascending ranges of slots, such as 0-4095,8192-12287");
  }
  const auto* pattern = target.find("match");
  return std::make_unique<KeysExchange>(std::move(*ask), pattern == nullptr ? "*" : *pattern,
                                        cursor == nullptr ? "0" : *cursor, std::move(*skipped));
}

}  // namespace kvorum::front
