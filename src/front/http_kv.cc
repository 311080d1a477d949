// One key: GET, PUT and DELETE of /v1/kv/{key}.
#include <algorithm>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/percent.h"
#include "front/http_exchange.h"
#include "front/json_value.h"
#include "model/levels/level.h"

namespace kvorum::front {
namespace {

using wire::Reply;

constexpr std::size_t kWords = 6;  // most commands have fewer

// The session's new position. A prefix read may be older than the one that the client came with,
// and takes no place from that.
Bytes position(const Receipt& receipt, ClusterId cluster, const Bytes& before) {
  const SessionToken read{cluster, receipt.partition, receipt.index};
  if (before.empty() || receipt.path == Path::kNone || receipt.met.kind != LevelKind::kPrefix) {
    return to_string(read);
  }
  const auto seen = parse_token(before);
  return seen && (seen->partition != read.partition || seen->index > read.index) ? before
                                                                                 : to_string(read);
}

using Tags = std::vector<Bytes>;

// Of If-Match and If-None-Match (RFC 9110, 13.1): tags without their quotes, or "*". A proxy that
// compresses marks a tag as weak, but it still names exactly one version.
Result<Tags> parse_tags(ByteView text) {
  Tags tags;
  while (!text.empty()) {
    const auto end = std::min(text.find(','), text.size());
    auto tag = text.substr(0, end);
    text = text.substr(std::min(end + 1, text.size()));
    tag = tag.substr(std::min(tag.find_first_not_of(" \t"), tag.size()));
    tag = tag.substr(0, tag.find_last_not_of(" \t") + 1);
    if (tag.empty() && (!tags.empty() || !text.empty())) {
      continue;  // a list may have empty elements (RFC 9110, 5.6.1.2)
    }
    tag = tag.substr(tag.starts_with("W/\"") ? 2 : 0);
    if (tag.size() >= 2 && tag.front() == '"' && tag.back() == '"') {
      tag = tag.substr(1, tag.size() - 2);
    }
    if (tag.empty() || tag.find_first_of("\" ") != ByteView::npos) {
      return fail(ErrorCode::kGeneric, "the condition is neither an entity tag nor *");
    }
    tags.emplace_back(tag);
  }
  return tags;
}

bool has(const Tags& tags, ByteView tag) {
  return std::find(tags.begin(), tags.end(), tag) != tags.end();
}

struct Conditions {
  Tags match;
  Tags none_match;
};

struct ExpiryRead {
  Level met;
  std::int64_t deadline = 0;
};

class KvExchange final : public Exchange {
 public:
  KvExchange(Ask ask, Method method, Words command, Conditions conditions)
      : Exchange(std::move(ask)),
        method_(method),
        command_(std::move(command)),
        conditions_(std::move(conditions)) {}

  // Before begin(), for a PUT of this key.
  void keep_ttl_of(Bytes key) { ttl_key_ = std::move(key); }

  Step begin() override {
    return ttl_key_ ? with_receipt({"PEXPIRETIME", *ttl_key_}) : with_receipt(std::move(command_));
  }
  bool one_step() const override { return !ttl_key_; }

  Step answered(std::vector<ReplyTree::Taken> replies) override {
    if (ttl_key_) {
      return first_read_ ? on_quorum_expiry(replies) : on_expiry(replies.front());
    }
    auto& [reply, error] = replies.front();
    if (denied_ && error && error->code == ErrorCode::kLevel) {
      return error_response(*denied_);
    }
    auto response =
        error       ? error_response(*error)
        : !receipt_ ? error_response(500, "ERR", "the node returned no receipt", Outcome::kUnknown)
                    : respond(reply.elements.front());
    if (receipt_) {
      describe(response);
    }
    return response;
  }

  void take(const Receipt& receipt, const Marks& marks) override {
    receipt_ = receipt;
    marks_ = marks;
  }

  std::optional<HttpResponse> response_head() const override {
    if (!receipt_) {
      return std::nullopt;
    }
    Reply empty{Reply::Type::kBulk, 0, {}, {}};
    auto response = respond(empty);
    describe(response);
    return response;
  }

 private:
  Step with_receipt(Words command) const {
    command = at_level(std::move(command));
    command.insert(command.begin(), "KV.RECEIPT");
    std::vector<Words> out;
    out.push_back(std::move(command));
    return out;
  }

  // In a leaderless keyspace, the replica that has answered may lag, so a quorum is read too. A
  // session's next read then reflects both.
  Step on_expiry(const ReplyTree::Taken& expiry) {
    if (expiry.error && expiry.error->code == ErrorCode::kNoPerm) {
      return write_unread(*expiry.error);
    }
    if (expiry.error) {
      return error_response(*expiry.error);
    }
    if (!receipt_ || !receipt_->leaderless) {
      return write_with({"KEEPTTL"});
    }
    first_read_ = {receipt_->met, expiry.reply.elements.front().integer};
    std::vector<Words> reads{{"KV.RECEIPT", "KV.AT", "quorum", "PEXPIRETIME", *ttl_key_}};
    if (first_read_->met.kind != LevelKind::kQuorum) {
      reads.push_back({"KV.RECEIPT", "KV.AT", "session", "PEXPIRETIME", *ttl_key_});
    }
    return reads;
  }

  // Only an ordered keyspace keeps the TTL without the read. Its writes are all linearizable, and
  // a leaderless one refuses that level.
  Step write_unread(const Error& denied) {
    const auto asked = ask().level.empty() ? Level() : parse_level(ask().level);
    if (!asked || asked->kind == LevelKind::kAll || asked->w > 1 || asked->r > 1) {
      return error_response(denied);  // the level may need more than a majority
    }
    denied_ = denied;
    ttl_key_.reset();
    receipt_.reset();
    command_.emplace_back("KEEPTTL");
    command_.insert(command_.begin(), {"KV.RECEIPT", "KV.AT", "linearizable"});
    std::vector<Words> out;
    out.push_back(std::move(command_));
    return out;
  }

  // Without conflict=merge there is no KEEPTTL, so the write gets the expiry time that was read.
  Step on_quorum_expiry(const std::vector<ReplyTree::Taken>& replies) {
    if (const auto* error = first_error(replies)) {
      return error_response(*error);
    }
    if (receipt_->merges) {
      return write_with({"KEEPTTL"});
    }
    const auto deadline = first_read_->met.r > receipt_->met.r && replies.size() == 1
                              ? first_read_->deadline
                              : replies.back().reply.elements.front().integer;
    return write_with(deadline > 0 ? Words{"PXAT", std::to_string(deadline)} : Words());
  }

  Step write_with(const Words& expiry) {
    ttl_key_.reset();
    receipt_.reset();
    command_.insert(command_.end(), expiry.begin(), expiry.end());
    return with_receipt(std::move(command_));
  }

  // With conflict=merge, a value is the result of many writes, so only its context identifies it.
  Bytes entity_tag() const {
    return receipt_->merges ? fmt::format("{:016x}", checksum(marks_.context))
                            : version_text(*receipt_);
  }

  // Version, receipt, context and the session's new position.
  void describe(HttpResponse& response) const {
    constexpr std::size_t kReservedFields = 384;
    response.fields.reserve(kReservedFields);
    // That of a write which did not happen, or of a DELETE, is no row's, and that of the newest
    // sibling does not say which others there are.
    const bool whole =
        response.status < 400 && response.status != 300 && method_ != Method::kDelete;
    if (const auto version = whole ? version_text(*receipt_) : Bytes(); !version.empty()) {
      response.add_field("Kvorum-Version", version);
      response.add_field("ETag", '"' + entity_tag() + '"');
    }
    response.add_field("Kvorum-Receipt", receipt_text(*receipt_, marks_));
    const bool hides_values =
        method_ == Method::kHead || response.status == 412 ||
        (response.status == 304 && !has(conditions_.none_match, entity_tag()));
    const auto& context = hides_values && !marks_.context_without_values.empty()
                              ? marks_.context_without_values
                              : marks_.context;
    if (!context.empty()) {
      response.add_field("Kvorum-Context", context);
    }
    if (!receipt_->leaderless) {
      response.add_field("Kvorum-Session", position(*receipt_, marks_.token_id, ask().session));
    } else if (!marks_.token.empty()) {
      response.add_field("Kvorum-Session", marks_.token);
    }
  }

  bool matches(const Tags& tags) const { return has(tags, "*") || has(tags, entity_tag()); }

  static HttpResponse precondition_failed() {
    return error_response(412, "PRECONDITION", "the key has another version");
  }

  HttpResponse respond(Reply& value) const {
    if (method_ == Method::kPut || method_ == Method::kDelete) {
      const bool refused = value.is_nil() || (value.type == Reply::Type::kInteger &&
                                              value.integer == 0 && !conditions_.match.empty());
      return refused ? precondition_failed() : HttpResponse{204, "", {}, {}};
    }
    if (value.is_nil()) {
      return error_response(404, "NOSUCHKEY", "no such key");
    }
    const bool many = value.type == Reply::Type::kArray;
    if (!many && !conditions_.match.empty() && !matches(conditions_.match)) {
      return precondition_failed();
    }
    if (!many && matches(conditions_.none_match)) {
      return {304, "", {}, {}};
    }
    if (many || value.type == Reply::Type::kMap) {
      // Concurrent writes that nothing has settled: all of them. A PUT with the context of this
      // answer supersedes them. Or a collection.
      return json_response(many ? 300 : 200, "{" + json_value(value) + "}\n");
    }
    return {200, "application/octet-stream", std::move(value.text), {}};
  }

  Method method_;
  Words command_;
  Conditions conditions_;
  std::optional<Bytes> ttl_key_;          // until its expiry time has been read
  std::optional<ExpiryRead> first_read_;  // at the request's level
  std::optional<Error> denied_;           // that read, for lack of a permission
  std::optional<Receipt> receipt_;
  Marks marks_;
};

Result<Conditions> parse_conditions(const HttpRequest& request) {
  auto match = parse_tags(request.field(Field::kIfMatch));
  auto none_match = parse_tags(request.field(Field::kIfNoneMatch));
  if (!match || !none_match) {
    return std::unexpected(match ? none_match.error() : match.error());
  }
  return Conditions{std::move(*match), std::move(*none_match)};
}

// The words before and behind a write that make it conditional.
Result<void> add_conditions(const HttpRequest& request, const Conditions& conditions,
                            Words& command) {
  const bool put = request.method == Method::kPut;
  if (!conditions.none_match.empty()) {
    if (!put || conditions.none_match != Tags{"*"} || !conditions.match.empty()) {
      return fail(ErrorCode::kGeneric,
                  "writes support If-None-Match only as * on a PUT, without If-Match");
    }
    command.emplace_back("NX");
  } else if (conditions.match == Tags{"*"} && put) {
    command.emplace_back("XX");
  } else if (!conditions.match.empty()) {
    // KV.IF takes 0 for a key that is not there, which has no tag.
    if (conditions.match.size() > 1 ||
        parse_number<std::uint64_t>(conditions.match.front()).value_or(0) == 0) {
      return fail(ErrorCode::kGeneric,
                  "If-Match must be one version of an ordered keyspace, or * for a PUT");
    }
    command.insert(command.begin(), {"KV.IF", conditions.match.front()});
  }
  return {};
}

Result<bool> parse_keep_ttl(const HttpTarget& target) {
  const auto* text = target.find("keep_ttl");
  if (text == nullptr || *text == "false") {
    return false;
  }
  if (*text != "true") {
    return fail(ErrorCode::kGeneric, "keep_ttl must be true or false");
  }
  if (target.find("ttl_ms") != nullptr) {
    return fail(ErrorCode::kGeneric, "keep_ttl=true cannot be combined with ttl_ms");
  }
  return true;
}

Result<Words> write_command(HttpRequest& request, const HttpTarget& target, const Ask& ask,
                            Bytes key, const Conditions& conditions) {
  const bool put = request.method == Method::kPut;
  Words command;
  command.reserve(kWords);
  command.emplace_back(put ? "SET" : "DEL");
  command.push_back(std::move(key));
  if (put) {
    command.push_back(std::move(request.body));
    if (const auto* ttl = target.find("ttl_ms")) {
      command.insert(command.end(), {"PX", *ttl});
    }
  }
  if (auto added = add_conditions(request, conditions, command); !added) {
    return std::unexpected(added.error());
  }
  return with_context(ask, std::move(command));
}

}  // namespace

Bytes receipt_text(const Receipt& receipt, const Marks& marks) {
  constexpr std::size_t kReservedText = 192;  // most are shorter
  Bytes text;
  text.reserve(kReservedText);
  for (const auto& [name, number, value] : fields_of(receipt, marks)) {
    if (name != ByteView("context") && name != ByteView("session")) {
      text.append(text.empty() ? "" : "; ").append(name).append("=");
      number ? text.append(fmt::format_int(*number).c_str()) : text.append(value);
    }
  }
  return text;
}

Routed kv_exchange(HttpRequest& request, const HttpTarget& target, const HttpOptions& options) {
  constexpr ByteView kPath = "/v1/kv/";
  auto key = percent_decode(ByteView(target.path).substr(kPath.size()));
  if (!key) {
    return error_response(400, "ERR", "bad percent-encoding in the key");
  }
  const bool put = request.method == Method::kPut;
  const bool write = put || request.method == Method::kDelete;
  // Clients take "." and ".." out of a path before they send it, but not out of a query.
  const bool in_query = key->empty();
  constexpr ByteView kQuery[] = {"ttl_ms", "keep_ttl", "key"};
  auto ask = parse_ask(request, target,
                       std::span(kQuery).subspan(put ? 0 : 2, (put ? 2 : 0) + (in_query ? 1 : 0)));
  if (!ask) {
    return error_response(ask.error());
  }
  if (const auto* named = target.find("key"); in_query && named != nullptr) {
    key = *named;
  } else if (key->empty()) {
    return error_response(400, "ERR",
                          "the request names no key: /v1/kv/{key} or /v1/kv/?key={key}");
  }
  if (request.body.size() > options.value_bytes) {
    return value_too_large(options.value_bytes);
  }
  if (!put && !request.body.empty()) {
    return error_response(400, "ERR", "only a PUT may have a body");
  }
  auto conditions = parse_conditions(request);
  const auto keeps_ttl = parse_keep_ttl(target);
  if (!conditions || !keeps_ttl) {
    return error_response(conditions ? keeps_ttl.error() : conditions.error());
  }
  Words command;
  if (write) {
    auto written = write_command(request, target, *ask, *key, *conditions);
    if (!written) {
      return error_response(written.error());
    }
    command = std::move(*written);
  } else {
    command.reserve(kWords);
    command.emplace_back("KV.GET");
    command.push_back(*key);
  }
  auto exchange = std::make_unique<KvExchange>(std::move(*ask), request.method, std::move(command),
                                               std::move(*conditions));
  if (*keeps_ttl) {
    exchange->keep_ttl_of(std::move(*key));
  }
  return exchange;
}

}  // namespace kvorum::front
