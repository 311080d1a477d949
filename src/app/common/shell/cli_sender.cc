#include "app/common/shell/cli_sender.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "app/common/draw.h"
#include "app/common/shell/cli_words.h"
#include "base/ascii.h"
#include "client/error_reply.h"
#include "commands/command_table.h"
#include "node/base/session/transaction.h"
#include "wire/resp.h"

namespace kvorum::app {
namespace {

// Well below the 10 minutes after which the nodes forget an idle id.
constexpr auto kIdleId = std::chrono::minutes(5);

// How long a write waits for the other partitions of a placed keyspace to open its id.
constexpr Duration kOpenWait = 300ms;

constexpr Duration kMemberRefreshInterval = 5s;

constexpr ByteView kOpen[] = {"KV.ONCE", "OPEN"};

bool logs_in(node::Handler verb, std::span<const ByteView> args) {
  return (verb == node::Handler::kAuth || verb == node::Handler::kHello) &&
         std::any_of(args.begin(), args.end(), [](ByteView arg) { return same_word(arg, "AUTH"); });
}

std::vector<ByteView> views_of_queued(const std::vector<Bytes>& args) {
  return {args.begin(), args.end()};
}

bool starts_stream(ByteView command) {
  const auto name = lower(command);
  return name.ends_with("subscribe") || name == "monitor" || name == "sync" || name == "psync";
}

bool is_outage(const wire::Reply& reply) {
  return client::has_error_code(reply, ErrorCode::kUnknown) ||
         client::has_error_code(reply, ErrorCode::kNoLeader) ||
         client::has_error_code(reply, ErrorCode::kTimeout);
}

// `keyspace` is the reply of KV.KEYSPACE DESCRIBE.
bool has_independent_partitions(const wire::Reply& keyspace) {
  return !wire::field_of(keyspace, "replicas").is_nil() &&
         wire::field_of(keyspace, "partitions").integer > 1;
}

bool has_unknown_outcome(const Result<wire::Reply>& reply) {
  return reply ? client::has_error_code(*reply, ErrorCode::kUnknown)
               : reply.error().code == ErrorCode::kUnknown;
}

// The refusal is logged, so KV.RECEIPT returns it in front of a receipt.
bool crosses_partitions(std::span<const ByteView> args, const wire::Reply& reply) {
  const node::Invocation call(args);
  const bool has_receipt = call.wrappers() && call.wrappers()->receipt && !reply.elements.empty();
  return client::has_error_code(has_receipt ? reply.elements.front() : reply,
                                ErrorCode::kCrossSlot);
}

bool is_divisible_write(std::span<const ByteView> args) {
  const auto* spec = cmd::find_command(node::unwrapped(args)[0]);
  return spec != nullptr && spec->has(cmd::kWrite) && spec->partitioning.key_stride != 0;
}

}  // namespace

CliSender::~CliSender() {
  if (core_ == Core::kOrdered) {
    const ByteView close[] = {"KV.ONCE", "CLOSE", id_};
    client_.part_with(close);
  }
}

Result<void> CliSender::discover_members() {
  const auto connection = client_.connections();
  if (in_transaction() || client_.stays() || streaming_connection_ == connection ||
      (members_connection_ == connection && std::chrono::steady_clock::now() < members_due_)) {
    return {};
  }
  auto listing = call(kMemberRequests[member_request_], client::Repeat::kHarmless, false);
  while (member_request_ + 1 < std::size(kMemberRequests) && listing &&
         client::has_error_code(*listing, ErrorCode::kNoPerm)) {
    listing = call(kMemberRequests[++member_request_], client::Repeat::kHarmless, false);
  }
  return listing.transform([this](const wire::Reply& reply) {
    nodes_.learn(client_.endpoint(), reply, member_request_);
    client_.set_endpoints(nodes_.endpoints());
    members_connection_ = client_.connections();
    // Asking again would fill the ACL log.
    const bool is_denied =
        client::has_error_code(reply, ErrorCode::kNoPerm) || client::is_unknown_command(reply);
    members_due_ = is_denied ? std::chrono::steady_clock::time_point::max()
                             : std::chrono::steady_clock::now() + kMemberRefreshInterval;
  });
}

Result<wire::Reply> CliSender::send(std::span<const ByteView> args) {
  const auto word = node::transaction_word(node::Invocation(args));
  if (!transaction_.empty() && word.empty()) {
    return queue(args);
  }
  if (word == "EXEC" && !transaction_.empty() && core_ == Core::kOrdered && !is_numbered(args)) {
    auto reply = send_numbered(args);
    remember_settings(args, true);
    return reply;
  }
  // EXEC will need a request id, and there is none to be had behind MULTI.
  if (is_key_write(args) || word == "MULTI") {
    const bool had_id = core_ == Core::kOrdered;
    std::optional<wire::Reply> refused;
    const auto leaderless = is_leaderless(refused);
    if (!leaderless) {
      return std::unexpected(leaderless.error());
    }
    if (refused) {
      return std::move(*refused);
    }
    const bool is_partial = core_ == Core::kOrdered && is_id_partial_;
    if (word.empty()) {
      // Without a leader, a numbered write would get UNKNOWN instead of a definite error.
      const bool numbers = core_ == Core::kOrdered && !(is_partial && lacks_leader(args));
      return numbers ? send_numbered(args) : call(args, client::Repeat::kNever, true);
    }
    // A partition that has returned must know the id before EXEC, which is not sent twice.
    if (is_partial && had_id && !in_transaction()) {
      open_in_available_partitions(id_);
    }
  }
  const auto repeat = is_numbered(args)     ? client::Repeat::kNumbered
                      : is_repeatable(args) ? client::Repeat::kHarmless
                                            : client::Repeat::kNever;
  auto reply = call(args, repeat, true);
  remember_settings(args, reply && !reply->is_error());
  return reply;
}

// A part of a transaction: told again to the next node if this one dies, unless it was refused.
Result<wire::Reply> CliSender::queue(std::span<const ByteView> args) {
  auto reply = call(args, client::Repeat::kHarmless, true);
  if (reply && reply->text == "QUEUED") {
    transaction_.emplace_back(args.begin(), args.end());
    set_prelude();
  } else {
    client_.stay(core_ != Core::kLeaderless);
  }
  return reply;
}

// A leaderless keyspace has no request ids, and says so: one question settles both.
Result<bool> CliSender::is_leaderless(std::optional<wire::Reply>& refused) {
  const auto now = std::chrono::steady_clock::now();
  if (core_ == Core::kLeaderless || (core_ == Core::kOrdered && now - id_used_ < kIdleId)) {
    return core_ == Core::kLeaderless;
  }
  auto reply = open_id();
  if (!reply) {
    return std::unexpected(reply.error());
  }
  if (!reply->is_error()) {
    core_ = Core::kOrdered;
    id_ = std::to_string(reply->integer);
    seq_ = 0;
    id_used_ = now;
  } else if (reply->text.starts_with("REFUSED")) {
    core_ = Core::kLeaderless;
  } else {
    if (reply->text.starts_with("UNKNOWN")) {  // whether there is an id now; the write was not sent
      reply->text = "TIMEOUT could not obtain a request id; nothing was done";
    }
    refused = std::move(*reply);
  }
  return core_ == Core::kLeaderless;
}

// KV.ONCE OPEN waits for all partitions, but a write needs the id only in its own.
Result<wire::Reply> CliSender::open_id() {
  is_id_partial_ = false;
  auto keyspace = ask_description();
  if (!keyspace) {
    return keyspace;
  }
  if (has_independent_partitions(*keyspace)) {
    const auto id = static_cast<std::int64_t>((draw() >> 1) | 1);
    if (open_in_available_partitions(std::to_string(id))) {
      return wire::Reply{wire::Reply::Type::kInteger, id, {}, {}};
    }
  }
  return call(kOpen, client::Repeat::kHarmless, false);
}

// False if the node has refused the request. An id that is open already keeps its replies.
bool CliSender::open_in_available_partitions(ByteView id) {
  const ByteView open[] = {"KV.ONCE", "OPEN", id};
  const auto sent = client_.call_in_background(open, kOpenWait);
  if (!sent) {
    return false;
  }
  const auto& reply = *sent;
  if (reply && reply->is_error() && !is_outage(*reply)) {
    return false;
  }
  is_id_partial_ = !reply || reply->is_error();
  return true;
}

bool CliSender::lacks_leader(std::span<const ByteView> write) {
  const auto command = node::unwrapped(write);
  const auto position =
      static_cast<std::size_t>(cmd::fixed_keys(node::find_command(command[0])->keys).first);
  if (position >= command.size()) {
    return false;
  }
  const ByteView where[] = {"KV.WHERE", command[position]};
  const auto reply = call(where, client::Repeat::kHarmless, false).value_or(wire::Reply());
  const auto& leader = wire::field_of(reply, "leader");
  return !leader.is_nil() && leader.integer == 0;
}

Result<wire::Reply> CliSender::ask_description() {
  const ByteView describe[] = {"KV.KEYSPACE", "DESCRIBE",
                               keyspace_.empty() ? ByteView("0") : keyspace_};
  return call(describe, client::Repeat::kHarmless, false);
}

wire::Reply CliSender::describe_keyspace() {
  return in_transaction() ? wire::Reply() : ask_description().value_or(wire::Reply());
}

Result<wire::Reply> CliSender::send_numbered(std::span<const ByteView> args) {
  const auto seq = std::to_string(++seq_);
  id_used_ = std::chrono::steady_clock::now();
  auto reply = call(numbered(args, id_, seq), client::Repeat::kNumbered, true);
  // The write's partition may have been down when the id was opened.
  if (is_id_partial_ && transaction_.empty() && reply && has_unknown_outcome(reply)) {
    open_in_available_partitions(id_);
    // MOVED and NOAUTH say nothing about the first attempt.
    if (auto again = call(numbered(args, id_, seq), client::Repeat::kNumbered, true);
        again && !client::has_error_code(*again, ErrorCode::kMoved) &&
        !client::has_error_code(*again, ErrorCode::kNoAuth)) {
      reply = std::move(again);
    }
  }
  // The id may be one that the nodes do not know any more.
  if (has_unknown_outcome(reply)) {
    core_ = Core::kUnknown;
  }
  // After WATCH, or a command that was not queued, the transaction cannot be sent again.
  const bool may_divide = transaction_.empty() ? is_divisible_write(args) : !client_.stays();
  if (may_divide && reply && crosses_partitions(args, *reply)) {
    return resend_without_id(args);
  }
  return reply;
}

// scope=partition divides only writes that have no request id.
Result<wire::Reply> CliSender::resend_without_id(std::span<const ByteView> args) {
  for (const auto& queued : transaction_) {
    client_.stay(true);  // a new connection would queue the commands twice
    auto reply = call(views_of_queued(queued), client::Repeat::kHarmless, false);
    if (!reply || reply->is_error()) {
      client_.go_to(client_.endpoint());  // discards what is queued
      return reply;
    }
  }
  return call(args, client::Repeat::kNever, true);
}

Result<wire::Reply> CliSender::call(std::span<const ByteView> args, client::Repeat repeat,
                                    bool is_users) {
  const auto connections = client_.connections();
  const auto before = client_.endpoint();
  auto reply = client_.call(args, repeat, in_transaction() ? Duration() : blocking_time(args));
  tell_move(connections, before, is_users && client_.repeated());
  return reply;
}

// A new connection starts at the default level: what was set on the old one is set again.
void CliSender::remember_settings(std::span<const ByteView> args, bool done) {
  const auto* spec = node::find_command(args[0]);
  const auto verb = spec == nullptr ? node::Handler::kData : spec->handler;
  const bool ends = node::transaction_word(node::Invocation(args)) == "EXEC" ||
                    verb == node::Handler::kDiscard || verb == node::Handler::kUnwatch ||
                    verb == node::Handler::kReset;
  if (ends) {
    transaction_.clear();
    client_.stay(false);
  }
  if (!done && !ends) {
    return;
  }
  if (starts_stream(args[0])) {
    streaming_connection_ = client_.connections();
  }
  if (verb == node::Handler::kMulti) {
    transaction_.emplace_back(args.begin(), args.end());
  } else if (verb == node::Handler::kWatch) {
    return client_.stay(true);
  } else if (verb == node::Handler::kReset && done) {
    login_.clear();
    keyspace_.clear();
    levels_.clear();
    core_ = Core::kUnknown;
  } else if (logs_in(verb, args)) {
    // A request id belongs to one user, who must also be the one to retry on another node.
    login_.clear();
    wire::append_request(args, login_);
    members_due_ = {};
    member_request_ = 0;
    core_ = Core::kUnknown;
  } else if (verb == node::Handler::kSelect) {
    keyspace_ = args.back();
    core_ = Core::kUnknown;
  } else if (verb == node::Handler::kKvLevel && args.size() > 1) {
    Bytes request;
    wire::append_request(args, request);
    std::erase(levels_, request);
    levels_.push_back(std::move(request));
  } else if (!ends) {
    return;
  }
  set_prelude();
}

void CliSender::set_prelude() {
  auto prelude = levels_;
  if (!name_.empty()) {
    const ByteView set_name[] = {"CLIENT", "SETNAME", name_};
    wire::append_request(set_name, prelude.emplace_back());
  }
  if (!keyspace_.empty()) {
    const ByteView select[] = {"SELECT", keyspace_};
    wire::append_request(select, *prelude.emplace(prelude.begin()));
  }
  if (!login_.empty()) {
    prelude.insert(prelude.begin(), login_);
  }
  for (const auto& queued : transaction_) {
    wire::append_request(views_of_queued(queued), prelude.emplace_back());
  }
  client_.set_prelude(std::move(prelude));
}

void CliSender::tell_move(std::size_t connections_before, const client::Endpoint& before,
                          bool repeated) {
  const bool moved = !(client_.endpoint() == before);
  if (client_.connections() == connections_before || (connections_before == 0 && !moved)) {
    return;
  }
  const auto* tail = repeated ? "; the command was repeated" : "";
  if (moved) {
    const auto from = nodes_.name(before);
    const auto to = nodes_.name(client_.endpoint());
    say_(fmt::format("({} is unreachable; now connected to {}{})",
                     from == to ? to_string(before) : from, to, tail));
  } else {
    say_(fmt::format("(reconnected to {}{})", nodes_.name(before), tail));
  }
}

}  // namespace kvorum::app
