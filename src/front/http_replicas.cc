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

// KV.SEARCH does not name the type of a collection, so it is known only for this node's version.
struct KnownType {
  std::int64_t version = 0;
  Bytes name;
};

// The JSON members that describe a value.
std::string shown_value(const wire::Reply& value, ByteView collection_type = "collection") {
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
  const auto count = value.elements.size() / (value.type == wire::Reply::Type::kMap ? 2 : 1);
  return fmt::format(R"("type":"{}",{},"bytes":{},"truncated":{}{})",
                     is_string ? "string" : collection_type,
                     json_field("value", whole.substr(0, size)), ReplyTree::bytes(value),
                     size < whole.size(), is_string ? "" : fmt::format(R"(,"elements":{})", count));
}

template <class Convert>
std::string json_list(const wire::Reply& array, std::size_t limit, const Convert& convert) {
  std::vector<std::string> items;
  for (std::size_t i = 0; i < std::min(array.elements.size(), limit); ++i) {
    items.push_back(convert(array.elements[i]));
  }
  return fmt::format("[{}]", fmt::join(items, ","));
}

// [type, element, version, kind, value]
std::string json_merge_entry(const wire::Reply& entry) {
  return fmt::format(
      R"({{"type":{},{},"version":{},"kind":{},{}}})", json_text(element_at(entry, 0).text),
      json_field("element", element_at(entry, 1).text), json_text(element_at(entry, 2).text),
      json_text(element_at(entry, 3).text), json_field("value", element_at(entry, 4).text));
}

// [value, version, deadline or -1]. A leaderless keyspace adds "live" or "deleted" and the version
// vector, and one with conflict=merge then the type and the entries.
std::string json_version(const wire::Reply& record, const KnownType& known) {
  const auto& version = element_at(record, 1);
  const auto deadline = element_at(record, 2).integer;
  const auto& entries = element_at(record, 6);
  const bool is_known = version.integer == known.version && !known.name.empty();
  const auto type = !entries.is_nil() ? element_at(record, 5).text
                    : is_known        ? known.name
                                      : "collection";
  return fmt::format(
      R"({{"version":{},{}{}{}}})",
      json_text(version.type == wire::Reply::Type::kInteger ? std::to_string(version.integer)
                                                            : version.text),
      element_at(record, 3).text == "deleted" ? R"("deleted":true)"
                                              : shown_value(element_at(record, 0), type),
      deadline < 0 ? "" : fmt::format(R"(,"deadline_ms":{})", deadline),
      entries.is_nil() ? "" : R"(,"entries":)" + json_list(entries, SIZE_MAX, json_merge_entry));
}

// [node, record, ...], or [node, why it did not answer].
std::string json_replica(const wire::Reply& replica, const KnownType& known) {
  const auto node = element_at(replica, 0).integer;
  if (const auto& why = element_at(replica, 1); why.type == wire::Reply::Type::kBulk) {
    return fmt::format(R"({{"node":{},"error":{}}})", node, json_text(why.text));
  }
  std::vector<std::string> versions;
  for (std::size_t i = 1; i < replica.elements.size(); ++i) {
    versions.push_back(json_version(replica.elements[i], known));
  }
  // Leaderless records end with the version vector, unless the node runs an earlier release.
  std::vector<std::string> vector;
  for (const auto& seen : element_at(element_at(replica, 1), 4).elements) {
    vector.push_back(json_text(seen.text));
  }
  return fmt::format(
      R"({{"node":{},"versions":[{}]{}}})", node, fmt::join(versions, ","),
      vector.empty() ? "" : fmt::format(R"(,"vector":[{}])", fmt::join(vector, ",")));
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
  return fmt::format(
      R"({{"version":{},"winner":{},"written_ms":{},{}{}}})", json_text(field("version").text),
      json_text(field("winner").text), field("written-ms").integer,
      field("lost").is_nil() ? R"("deleted":true)" : shown_value(field("lost")),
      field("element").is_nil()
          ? ""
          : ',' + json_field("element", ByteView(field("element").text).substr(0, kMaxShownBytes)));
}

bool has_leaderless_record(const wire::Reply& replica) {
  return !element_at(element_at(replica, 1), 3).is_nil();
}

// The version of the collection that this node stores, or without a replica the newest one; 0 if
// there is none.
std::int64_t collection_version(const wire::Reply& replicas, NodeId node) {
  std::int64_t newest = 0;
  for (const auto& replica : replicas.elements) {
    const auto& record = element_at(replica, 1);
    const bool is_collection =
        !record.elements.empty() && record.elements[0].type != wire::Reply::Type::kBulk;
    const auto version = is_collection ? element_at(record, 1).integer : 0;
    if (element_at(replica, 0).integer == node.value()) {
      return version;
    }
    newest = std::max(newest, version);
  }
  return newest;
}

class ReplicasExchange final : public Exchange {
 public:
  ReplicasExchange(Ask ask, Bytes key, NodeId self)
      : Exchange(std::move(ask)), key_(std::move(key)), self_(self) {}

  Step begin() override { return std::vector<Words>{{"KV.SEARCH", key_, "VECTORS"}}; }
  bool one_step() const override { return false; }

  // A user who may not run the command of the second step still sees the replicas.
  Step answered(std::vector<ReplyTree::Taken> replies) override {
    auto& [reply, error] = replies.front();
    if (replicas_ && known_.version != 0) {
      known_.name = error || reply.text == "none" || reply.text == "string" ? "" : reply.text;
      return respond("[]");
    }
    if (replicas_) {
      return respond(error ? "null" : json_list(reply, kMaxShownConflicts, json_conflict));
    }
    if (error) {
      return error_response(*error);
    }
    replicas_ = std::move(reply);
    if (std::ranges::any_of(replicas_->elements, has_leaderless_record)) {
      return std::vector<Words>{{"KV.CONFLICTS", key_}};
    }
    known_.version = collection_version(*replicas_, self_);
    if (known_.version != 0) {
      return std::vector<Words>{{"KV.AT", "prefix", "TYPE", key_}};
    }
    return respond("[]");
  }

 private:
  HttpResponse respond(ByteView conflicts) const {
    const auto replicas = json_list(*replicas_, SIZE_MAX, [this](const wire::Reply& replica) {
      return json_replica(replica, known_);
    });
    return json_response(
        200, fmt::format("{{\"replicas\":{},\"conflicts\":{}}}\n", replicas, conflicts));
  }

  std::optional<wire::Reply> replicas_;  // after the first step
  KnownType known_;
  Bytes key_;
  NodeId self_;
};

}  // namespace

Routed replicas_exchange(const HttpRequest& request, const HttpTarget& target, NodeId self) {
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
  return std::make_unique<ReplicasExchange>(std::move(*ask), std::move(*key), self);
}

}  // namespace kvorum::front
