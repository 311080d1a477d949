// GET /v1/replicas/{key}: what each replica stores for a key, and the writes that lost a conflict.

#include <algorithm>
#include <optional>
#include <span>

#include "base/percent.h"
#include "base/shown_text.h"
#include "front/api_json.h"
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

// Adds the members that describe a value.
void write_shown_value(const wire::Reply& value, ByteView collection_type, JsonWriter& json) {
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
  json.member("type", is_string ? "string" : collection_type);
  json.raw(json_field("value", whole.substr(0, size)));
  json.member("bytes", ReplyTree::bytes(value)).member("truncated", size < whole.size());
  if (!is_string) {
    const bool is_map = value.type == wire::Reply::Type::kMap;
    json.member("elements", value.elements.size() / (is_map ? 2 : 1));
  }
}

// [type, element, version, kind, value]
void write_merge_entry(const wire::Reply& entry, JsonWriter& json) {
  json.begin_object().member("type", element_at(entry, 0).text);
  json.raw(json_field("element", element_at(entry, 1).text));
  json.member("version", element_at(entry, 2).text).member("kind", element_at(entry, 3).text);
  json.raw(json_field("value", element_at(entry, 4).text)).end_object();
}

// [value, version, deadline or -1]. A leaderless keyspace adds "live" or "deleted" and the version
// vector, and one with conflict=merge then the type and the entries.
void write_version(const wire::Reply& record, const KnownType& known, JsonWriter& json) {
  const auto& version = element_at(record, 1);
  const auto deadline = element_at(record, 2).integer;
  const auto& entries = element_at(record, 6);
  const bool is_known = version.integer == known.version && !known.name.empty();
  const auto type = !entries.is_nil() ? element_at(record, 5).text
                    : is_known        ? known.name
                                      : "collection";
  const bool is_number = version.type == wire::Reply::Type::kInteger;
  json.begin_object().member("version", is_number ? std::to_string(version.integer) : version.text);
  if (element_at(record, 3).text == "deleted") {
    json.member("deleted", true);
  } else {
    write_shown_value(element_at(record, 0), type, json);
  }
  if (deadline >= 0) {
    json.member("deadline_ms", deadline);
  }
  if (!entries.is_nil()) {
    json.key("entries").begin_array();
    for (const auto& entry : entries.elements) {
      write_merge_entry(entry, json);
    }
    json.end_array();
  }
  json.end_object();
}

// [node, record, ...], or [node, why it did not answer].
void write_replica(const wire::Reply& replica, const KnownType& known, JsonWriter& json) {
  json.begin_object().member("node", element_at(replica, 0).integer);
  if (const auto& why = element_at(replica, 1); why.type == wire::Reply::Type::kBulk) {
    json.member("error", why.text).end_object();
    return;
  }
  json.key("versions").begin_array();
  for (std::size_t i = 1; i < replica.elements.size(); ++i) {
    write_version(replica.elements[i], known, json);
  }
  json.end_array();
  // Leaderless records end with the version vector.
  if (const auto& vector = element_at(element_at(replica, 1), 4).elements; !vector.empty()) {
    json.key("vector").begin_array();
    for (const auto& seen : vector) {
      json.value(seen.text);
    }
    json.end_array();
  }
  json.end_object();
}

// One map of KV.CONFLICTS.
void write_conflict(const wire::Reply& loss, JsonWriter& json) {
  const auto field = [&loss](ByteView name) -> const wire::Reply& {
    std::size_t i = 0;
    while (i < loss.elements.size() && loss.elements[i].text != name) {
      i += 2;
    }
    return element_at(loss, i + 1);
  };
  json.begin_object().member("version", field("version").text);
  json.member("winner", field("winner").text).member("written_ms", field("written-ms").integer);
  if (field("lost").is_nil()) {
    json.member("deleted", true);
  } else {
    write_shown_value(field("lost"), "collection", json);
  }
  if (!field("element").is_nil()) {
    json.raw(json_field("element", ByteView(field("element").text).substr(0, kMaxShownBytes)));
  }
  json.end_object();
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
      return respond(Conflicts());
    }
    if (replicas_) {
      return error ? respond(std::nullopt) : respond(Conflicts(reply.elements));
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
    return respond(Conflicts());
  }

 private:
  using Conflicts = std::span<const wire::Reply>;

  // `conflicts` has no value if they could not be read.
  HttpResponse respond(std::optional<Conflicts> conflicts) const {
    return object_response(200, [&](JsonWriter& json) {
      json.key("replicas").begin_array();
      for (const auto& replica : replicas_->elements) {
        write_replica(replica, known_, json);
      }
      json.end_array().key("conflicts");
      if (!conflicts) {
        json.null();
        return;
      }
      json.begin_array();
      for (const auto& loss : conflicts->first(std::min(conflicts->size(), kMaxShownConflicts))) {
        write_conflict(loss, json);
      }
      json.end_array();
    });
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
  } else if (key->empty()) {
    return error_response(
        400, "ERR", "the request names no key: /v1/replicas/{key} or /v1/replicas/?key={key}");
  }
  return std::make_unique<ReplicasExchange>(std::move(*ask), std::move(*key), self);
}

}  // namespace kvorum::front
