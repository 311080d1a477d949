// The forms of an older system, which a quiz website is written against
// (docs/getting-started/course-systems.md): PUT /put, GET or POST /get and /get-prefix,
// DELETE /delete.
#include <algorithm>

#include "base/ascii.h"
#include "base/text_in.h"
#include "base/utf8.h"
#include "front/http_range.h"
#include "front/json_body.h"
#include "front/json_value.h"

namespace kvorum::front {
namespace {

using wire::Reply;

constexpr std::size_t kMaxPairs = 10'000;                  // of one /get-prefix
constexpr std::size_t kMaxKeyBody = std::size_t{1} << 20;  // of a request that has no value

// Of siblings the newest, which is the first. These forms have texts alone: a collection is one of
// JSON.
Bytes text_of(const Reply& value) {
  switch (value.type) {
    case Reply::Type::kArray:
      return value.elements.at(0).text;
    case Reply::Type::kMap:
      return json_elements(value, false);
    default:
      return value.text;
  }
}

// One command, and what its reply becomes.
class OlderExchange final : public Exchange {
 public:
  enum class Kind : std::uint8_t { kPut, kGet, kDelete };

  OlderExchange(Ask ask, Kind kind, Words command)
      : Exchange(std::move(ask)), kind_(kind), command_(std::move(command)) {}

  Step begin() override { return std::vector<Words>{at_level(std::move(command_))}; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    const auto& [reply, error] = replies.front();
    if (error) {
      return error_response(*error);
    }
    switch (kind_) {
      case Kind::kPut:
        return text_response(200, "Thank you, it is stored.\n");
      case Kind::kDelete:
        return text_response(200, "deleted\n");
      case Kind::kGet:
        break;
    }
    if (reply.is_nil() || (reply.type == Reply::Type::kArray && reply.elements.empty())) {
      return error_response(404, "NOSUCHKEY", "no such key");
    }
    return text_response(200, text_of(reply));
  }

 private:
  Kind kind_;
  Words command_;
};

// All pairs whose keys begin with the same parts, parts ending at colons.
class PrefixExchange final : public RangeExchange {
 public:
  PrefixExchange(Ask ask, Bytes prefix)
      : RangeExchange(std::move(ask)), prefix_(std::move(prefix)) {}

  Step begin() override { return page({}); }

 private:
  // ';' follows ':'.
  Step page(Words options) const {
    options.insert(options.end(), {"PREFIX", prefix_, "BEFORE", prefix_ + ';', "COUNT", "2048"});
    return std::vector<Words>{range_command(std::move(options))};
  }

  Step on_page(std::optional<Bytes> cursor) override {
    std::erase_if(keys_, [this](const Bytes& key) {
      return key.size() > prefix_.size() && key[prefix_.size()] != ':';
    });
    if (keys_.size() > kMaxPairs) {
      return error_response(
          400, "ERR",
          fmt::format("more than {} pairs: page through them with /v1/kv?prefix=", kMaxPairs));
    }
    if (cursor) {
      const auto next_part = prefix_ + ':';
      return page(*cursor < next_part ? Words{"FROM", next_part} : Words{"AFTER", *cursor});
    }
    return keys_.empty() ? Step(nothing()) : read_values();
  }

  HttpResponse on_values(const std::vector<wire::Reply>& values) const override {
    Bytes body = "{";
    for (std::size_t i = 0; i < keys_.size(); ++i) {
      const auto& reply = values[i];
      if (!reply.is_nil() && (reply.type != Reply::Type::kArray || !reply.elements.empty())) {
        body.append(body.size() > 1 ? "," : "").append(json_text(to_utf8(keys_[i]))).append(":");
        body.append(json_text(to_utf8(text_of(reply))));
      }
    }
    return body.size() == 1 ? nothing() : json_response(200, body + "}\n");
  }

  static HttpResponse nothing() {
    return error_response(404, "NOSUCHKEY", "no key begins with these parts");
  }

  Bytes prefix_;
};

// A member; nullptr: it is not there.
Bytes* find_member(JsonMembers& body, const char* name) {
  const auto at = body.find(name);
  return at == body.end() ? nullptr : &at->second;
}

// An & that was not encoded must not cut a value short, so other fields are an error.
Result<JsonMembers> parse_older_form(ByteView text) {
  constexpr ByteView kOtherField =
      "the form may have only the fields key and value: write & in a value as %26";
  if (std::ranges::count(text, '&') > 1) {
    return fail(ErrorCode::kGeneric, "{}", kOtherField);
  }
  auto fields = parse_parameters(text, "form");
  if (!fields) {
    return std::unexpected(std::move(fields.error()));
  }
  JsonMembers members;
  for (auto& [name, value] : *fields) {
    if (name != "key" && name != "value") {
      return fail(ErrorCode::kGeneric, "{}", kOtherField);
    }
    members.emplace(name, std::move(value));
  }
  return members;
}

// Takes the request's body. `curl -d` labels JSON as a form too, so the content decides.
Result<JsonMembers> parse_older_body(HttpRequest& request) {
  const auto type = lower(request.field(Field::kContentType));
  if (request.body.empty()) {
    return JsonMembers();
  }
  const auto first = ByteView(request.body).substr(0, request.body.find_first_of("={"));
  if (type.starts_with("application/x-www-form-urlencoded") &&
      ByteView(request.body).substr(first.size()).starts_with('=')) {
    return parse_older_form(request.body);
  }
  const auto text = text_in(std::move(request.body));
  if (auto members = text ? parse_json_body(*text) : std::nullopt) {
    return std::move(*members);
  }
  if (type.starts_with("multipart/")) {
    return fail(ErrorCode::kGeneric,
                "a multipart body is not supported: send JSON, or a form of the type "
                "application/x-www-form-urlencoded");
  }
  if (!text) {
    return fail(ErrorCode::kGeneric, "the body: {}", text.error().detail);
  }
  return fail(ErrorCode::kGeneric,
              "the body must be a JSON object with at most {} elements, nested at most {} deep, or "
              "a form with Content-Type: application/x-www-form-urlencoded",
              kMaxJsonParts, kMaxJsonDepth);
}

}  // namespace

Routed older_exchange(HttpRequest& request, const HttpTarget& target, const HttpOptions& options) {
  constexpr ByteView kQuery[] = {"key"};
  auto ask = parse_ask(request, target, kQuery);
  if (!ask) {
    return error_response(ask.error());
  }
  if (target.path != "/put" && request.body.size() > kMaxKeyBody) {
    return error_response(
        413, "ERR",
        fmt::format("only a PUT may have a value: the limit for this body is {} bytes",
                    kMaxKeyBody));
  }
  auto body = parse_older_body(request);
  if (!body) {
    return error_response(body.error());
  }
  const auto* named = find_member(*body, "key");
  const auto* key = named != nullptr ? named : target.find("key");
  const bool reads = target.path == "/get" || target.path == "/get-prefix";
  if (key == nullptr || key->empty()) {
    return error_response(reads ? 404 : 400, "ERR", "no key is given");
  }
  const bool conditional =
      !request.field(Field::kIfMatch).empty() || !request.field(Field::kIfNoneMatch).empty();
  if (!reads && conditional) {
    return error_response(400, "ERR",
                          "the older routes do not support conditional requests: use /v1/kv");
  }
  using Kind = OlderExchange::Kind;
  if (target.path == "/get-prefix") {
    return std::make_unique<PrefixExchange>(std::move(*ask), *key);
  }
  if (target.path == "/get") {
    return std::make_unique<OlderExchange>(std::move(*ask), Kind::kGet, Words{"KV.GET", *key});
  }
  if (target.path == "/delete") {
    auto command = with_context(*ask, {"DEL", *key});
    return std::make_unique<OlderExchange>(std::move(*ask), Kind::kDelete, std::move(command));
  }
  auto* value = find_member(*body, "value");
  if (value == nullptr) {
    return error_response(400, "ERR", "no value is given");
  }
  if (value->size() > options.value_bytes) {
    return value_too_large(options.value_bytes);
  }
  auto command = with_context(*ask, {"SET", *key, std::move(*value)});
  return std::make_unique<OlderExchange>(std::move(*ask), Kind::kPut, std::move(command));
}

}  // namespace kvorum::front
