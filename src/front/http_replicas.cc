// GET /v1/replicas/{key}: what each replica stores for a key, and the writes that lost a conflict.
#include <fmt/format.h>

#include <algorithm>

#include "base/percent.h"
#include "base/shown_text.h"
#include "front/http_console.h"

namespace kvorum::front {
namespace {

constexpr std::size_t kMaxShownBytes = 4096;  // of one value
constexpr std::size_t kMaxShownConflicts = 20;

// A missing element reads as nil.
const wire::Reply& element_at(const wire::Reply& array, std::size_t index) {
  static const wire::Reply kNil;
  return index < array.elements.size() ? array.elements[index] : kNil;
}

// Appends a collection with its strings quoted and escaped. Stops once it is too long to be shown.
void append_elements(const wire::Reply& value, Bytes& out) {
  const bool is_map = value.type == wire::Reply::Type::kMap;
  if (!is_map && value.type != wire::Reply::Type::kArray) {
    out += quote(ByteView(value.text).substr(0, kMaxShownBytes));
    return;
  }
  out += is_map ? '{' : '[';
  for (std::size_t i = 0; i < value.elements.size() && out.size() <= kMaxShownBytes; ++i) {
    out += i == 0 ? "" : is_map && i % 2 == 1 ? ": " : ", ";
    append_elements(value.elements[i], out);
  }
  out += is_map ? '}' : ']';
}

// The JSON members that describe a value.
std::string shown_value(const wire::Reply& value) {
  const bool is_string = value.type == wire::Reply::Type::kBulk;
  Bytes elements;
  if (!is_string) {
    append_elements(value, elements);
  }
  const ByteView whole = is_string ? value.text : elements;
  auto size = std::min(whole.size(), kMaxShownBytes);
  // Do not split a character. It has at most three continuation bytes.
  for (int i = 0; i < 3 && size < whole.size() && (whole[size] & 0xc0) == 0x80; ++i) {
    --size;
  }
  return fmt::format(
      R"("type":"{}",{},"bytes":{},"truncated":{})", is_string ? "string" : "collection",
      json_field("value", whole.substr(0, size)), ReplyTree::bytes(value), size < whole.size());
}

// [value, version, deadline or -1], and "live" or "deleted" in a leaderless keyspace.
std::string json_version(const wire::Reply& record) {
  const auto& version = element_at(record, 1);
  const auto deadline = element_at(record, 2).integer;
  return fmt::format(
      R"({{"version":{},{}{}}})",
      json_text(version.type == wire::Reply::Type::kInteger ? std::to_string(version.integer)
                                                            : version.text),
      element_at(record, 3).text == "deleted" ? R"("deleted":true)"
                                              : shown_value(element_at(record, 0)),
      deadline < 0 ? "" : fmt::format(R"(,"deadline_ms":{})", deadline));
}

// [node, record, ...], or [node, why it did not answer].
std::string json_replica(const wire::Reply& replica) {
  const auto node = element_at(replica, 0).integer;
  if (const auto& why = element_at(replica, 1); why.type == wire::Reply::Type::kBulk) {
    return fmt::format(R"({{"node":{},"error":{}}})", node, json_text(why.text));
  }
  std::vector<std::string> versions;
  for (std::size_t i = 1; i < replica.elements.size(); ++i) {
    versions.push_back(json_version(replica.elements[i]));
  }
  return fmt::format(R"({{"node":{},"versions":[{}]}})", node, fmt::join(versions, ","));
}

// One map of KV.CONFLICTS.
std::string json_conflict(const wire::Reply& loss) {
  const auto field = [&loss](ByteView name) -> const wire::Reply& {
    std::size_t i = 0;
    while (i < loss.elements.size() && loss.elements[i].text != name) {
      i += 2;
    }
    return element_at(loss, i + 1);
  };
  return fmt::format(R"({{"version":{},"winner":{},"written_ms":{},{}}})",
                     json_text(field("version").text), json_text(field("winner").text),
                     field("written-ms").integer,
                     field("lost").is_nil() ? R"("deleted":true)" : shown_value(field("lost")));
}

bool has_leaderless_record(const wire::Reply& replica) {
  return !element_at(element_at(replica, 1), 3).is_nil();
}

std::string json_list(const wire::Reply& array, std::size_t limit,
                      std::string (*convert)(const wire::Reply&)) {
  std::vector<std::string> items;
  for (std::size_t i = 0; i < std::min(array.elements.size(), limit); ++i) {
    items.push_back(convert(array.elements[i]));
  }
  return fmt::format("[{}]", fmt::join(items, ","));
}

class ReplicasExchange final : public Exchange {
 public:
  ReplicasExchange(Ask ask, Bytes key) : Exchange(std::move(ask)), key_(std::move(key)) {}

  Step begin() override { return std::vector<Words>{{"KV.SEARCH", key_}}; }
  bool one_step() const override { return false; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    if (replicas_) {
      // A user who may not run KV.CONFLICTS still sees the replicas.
      return respond(error ? "null" : json_list(reply, kMaxShownConflicts, json_conflict));
    }
    if (error) {
      return error_response(*error);
    }
    replicas_ = json_list(reply, reply.elements.size(), json_replica);
    if (std::ranges::any_of(reply.elements, has_leaderless_record)) {
      return std::vector<Words>{{"KV.CONFLICTS", key_}};
    }
    return respond("[]");
  }

 private:
  HttpResponse respond(ByteView conflicts) const {
    return json_response(200, fmt::format("{{\"replicas\":{},\"conflicts\":{}}}\n",
                                          replicas_.value_or("[]"), conflicts));
  }

  std::optional<std::string> replicas_;  // as JSON, after the first step
  Bytes key_;
};

}  // namespace

Routed replicas_exchange(const HttpRequest& request, const HttpTarget& target) {
  constexpr ByteView kPath = "/v1/replicas/";
  auto key = percent_decode(ByteView(target.path).substr(kPath.size()));
  if (!key) {
    return error_response(400, "ERR", "bad percent-encoding in the key");
  }
  constexpr ByteView kQuery[] = {"key"};
  auto ask = parse_ask(request, target, std::span(kQuery).first(key->empty() ? 1 : 0));
  if (!ask) {
    return error_response(ask.error());
  }
  if (!ask->level.empty()) {
    return error_response(400, "ERR", "this request reads every replica, and takes no level");
  }
  if (const auto* named = target.find("key")) {
    key = *named;
  }
  if (key->empty()) {
    return error_response(
        400, "ERR", "the request names no key: /v1/replicas/{key} or /v1/replicas/?key={key}");
  }
  return std::make_unique<ReplicasExchange>(std::move(*ask), std::move(*key));
}

}  // namespace kvorum::front
