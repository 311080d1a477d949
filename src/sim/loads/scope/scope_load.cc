#include "sim/loads/scope/scope_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <set>
#include <utility>

#include "sim/engine/errors.h"
#include "sim/invariants/census.h"
#include "sim/loads/cache/cache_load.h"

namespace kvorum::sim {
namespace {

constexpr Duration kScopePause = 100ms;  // mean
constexpr std::uint64_t kMaxScopePipeline = 4;
constexpr std::uint64_t kMaxScopeOperations = 1000;

void exclude_scope_clients(Options& options) {
  options.scope_clients = evicts_any_key(options) ? 0 : options.scope_clients;
}

}  // namespace

void ScopeLoad::start() {
  for (std::int64_t i = 0; i < options_.scope_clients; ++i) {
    pause(clients_.emplace_back());
  }
}

std::string ScopeLoad::unfinished() const {
  for (const auto& client : clients_) {
    if (client.unanswered > 0) {
      return fmt::format("node {} does not answer a divided command", client.node.value());
    }
  }
  return {};
}

bool ScopeLoad::is_finished() const { return stopping_ || next_id_ > kMaxScopeOperations; }

void ScopeLoad::step(Client& client) {
  caller_.is_open(client.conn) && random_.chance(9, 10) ? send_pipeline(client) : connect(client);
}

void ScopeLoad::pause(Client& client) {
  clients_.wait(client, 1ms + draw_exponential(random_, kScopePause));
}

void ScopeLoad::connect(Client& client) {
  client.node = caller_.any_node(random_);
  client.first_session = std::exchange(next_session_, next_session_ + kScopedPartitions);
  const auto on_selected = [this, &client](const Caller::Args&, const wire::Reply& reply) {
    reply.is_error() ? clients_.disconnect(client) : void();
    if (has_code(reply, ErrorCode::kGeneric)) {
      caller_.call({client.node}, create_command(kScopedKeyspace), [](const wire::Reply&) {});
    }
    pause(client);
  };
  clients_.connect(client, {Caller::Args{"SELECT", kScopedKeyspace}}, 1s, on_selected);
}

ScopeLoad::Operation ScopeLoad::generate() {
  constexpr std::array kKinds = {Kind::kSet,    Kind::kSet,   Kind::kTransaction,
                                 Kind::kDelete, Kind::kGet,   Kind::kGet,
                                 Kind::kGet,    Kind::kCount, Kind::kSize};
  Operation operation;
  operation.kind = kKinds.at(random_.below(kKinds.size()));
  operation.id = next_id_++;
  const auto first = random_.below(kScopedPartitions);
  for (auto count = 1 + random_.below(kScopedPartitions); count > 0; --count) {
    operation.parts.push_back(static_cast<std::uint32_t>((first + count) % kScopedPartitions));
  }
  operation.has_receipt = operation.kind != Kind::kTransaction && operation.kind != Kind::kSize &&
                          operation.parts.size() > 1 && random_.chance(1, 5);
  operation.min_keys = options_.lose_majority_ms == 0 ? acknowledged_markers_ : 0;
  return operation;
}

std::string ScopeLoad::marker(const Operation& operation, std::uint32_t part) const {
  return fmt::format("{}marker{}", tags_[part], operation.id);
}

std::vector<Caller::Args> ScopeLoad::commands_of(const Operation& operation) const {
  if (operation.kind == Kind::kSize) {
    return {Caller::Args{"DBSIZE"}};
  }
  const bool is_even = operation.id % 2 == 0;
  Caller::Args args{operation.sets()                  ? "MSET"
                    : operation.kind == Kind::kGet    ? "MGET"
                    : operation.kind == Kind::kDelete ? (is_even ? "DEL" : "UNLINK")
                                                      : (is_even ? "EXISTS" : "TOUCH")};
  for (const char* name : {"a", "b"}) {
    for (const auto part : operation.parts) {
      args.push_back(tags_[part] + name);
      if (operation.sets()) {
        args.push_back(marker(operation, part));
      }
    }
  }
  if (operation.sets()) {
    for (const auto part : operation.parts) {
      args.insert(args.end(), {marker(operation, part), "1"});
    }
  }
  if (operation.has_receipt) {
    args.insert(args.begin(), "KV.RECEIPT");
  }
  if (operation.kind != Kind::kTransaction) {
    return {args};
  }
  std::vector<Caller::Args> commands{{"MULTI"}, args};
  for (const auto part : operation.parts) {
    commands.push_back({"GET", tags_[part] + "a"});
  }
  commands.push_back({"EXEC"});
  return commands;
}

void ScopeLoad::send_pipeline(Client& client) {
  client.unanswered = 1 + random_.below(kMaxScopePipeline);
  const auto timeout = random_.chance(1, 20) ? draw_exponential(random_, 2ms) : Caller::kNoTimeout;
  for (std::uint64_t i = 0; i < client.unanswered; ++i) {
    auto operation = generate();
    operation.start = cluster_.now() + Duration(i);  // the checker orders a session by these times
    const auto commands = commands_of(operation);
    const auto missing = std::make_shared<std::size_t>(commands.size());
    caller_.send_all(client.conn, commands, timeout,
                     [this, &client, operation, missing](const wire::Reply& reply) {
                       if (--*missing == 0) {
                         on_reply(client, operation, reply);
                       }
                     });
  }
}

void ScopeLoad::on_reply(Client& client, const Operation& operation, const wire::Reply& reply) {
  const auto& result = operation.has_receipt && !reply.elements.empty() ? reply.elements[0] : reply;
  const bool lacks_scope =
      operation.has_receipt && !result.is_error() &&
      (reply.elements.size() != 2 || field_of(reply.elements[1], "scope").text != "partition");
  if (lacks_scope || !fits(operation, result)) {
    auto text =
        result.type == wire::Reply::Type::kInteger ? fmt::to_string(result.integer) : result.text;
    for (const auto& element : result.elements) {
      text += fmt::format("[{}]", element.text);
    }
    return cluster_.fail(
        Failure::kSafety,
        lacks_scope ? "a receipt names its scope" : "a divided reply consists of atomic parts",
        fmt::format("node {} answered {} with {}", client.node.value(),
                    fmt::join(commands_of(operation).back(), " "), text));
  }
  counts_["divided commands"] += !result.is_error() && operation.parts.size() > 1 ? 1 : 0;
  if (operation.kind < Kind::kGet || (operation.kind == Kind::kGet && !result.is_error())) {
    record(client, operation, result);
  }
  if (--client.unanswered == 0) {
    pause(client);
  }
}

bool ScopeLoad::fits(const Operation& operation, const wire::Reply& result) const {
  if (result.is_error()) {
    return is_unavailable(result) ||
           (operation.kind == Kind::kTransaction && has_code(result, ErrorCode::kExecAbort));
  }
  std::vector<std::string> texts;
  for (const auto& element : result.elements) {
    texts.push_back(element.text);
  }
  const auto parts = std::ssize(operation.parts);
  switch (operation.kind) {
    case Kind::kSet:
      return result.text == "OK";
    case Kind::kTransaction: {
      std::vector<std::string> expected{"OK"};
      for (const auto part : operation.parts) {
        expected.push_back(marker(operation, part));
      }
      return texts == expected;
    }
    case Kind::kGet:
      return std::ssize(texts) == 2 * parts &&
             std::equal(texts.begin() + parts, texts.end(), texts.begin());
    case Kind::kSize:
      return result.integer >= operation.min_keys;
    case Kind::kDelete:
    case Kind::kCount:
      break;
  }
  return result.type == wire::Reply::Type::kInteger && result.integer % 2 == 0 &&
         result.integer <= 2 * parts;
}

void ScopeLoad::record(const Client& client, const Operation& operation,
                       const wire::Reply& result) {
  for (std::size_t i = 0; i < operation.parts.size(); ++i) {
    const auto part = operation.parts[i];
    auto& entry = history_.emplace_back();
    entry.client = client.first_session + part;
    entry.key = fmt::format("{}/{}a", kScopedKeyspace, tags_[part]);
    entry.node = client.node.value();
    entry.level = "linearizable";
    entry.start_ns = operation.start.time_since_epoch().count();
    entry.end_ns = std::max(cluster_.now(), operation.start).time_since_epoch().count();
    entry.ended = !result.is_error()                      ? Ended::kOk
                  : has_code(result, ErrorCode::kUnknown) ? Ended::kUnknown
                                                          : Ended::kFailed;
    entry.err = entry.ended == Ended::kFailed ? result.text : "";
    if (operation.sets()) {
      entry.op = HistoryOp::kPut;
      entry.value = marker(operation, part);
      acknowledged_markers_ += result.is_error() ? 0 : 1;
    } else if (operation.kind == Kind::kDelete) {
      entry.op = HistoryOp::kDelete;
    } else if (!result.elements[i].is_nil()) {
      entry.value = result.elements[i].text;
    }
  }
}

std::vector<HistoryRecord> ScopeLoad::history() const {
  return loss_.weaken(history_, [this](const HistoryRecord& entry) {
    return cluster_.partition_of(kScopedKeyspace, entry.key);
  });
}

void ScopeLoad::check_markers(const Target& target) {
  std::set<std::string> found;
  for (const auto& key : caller_.insist(target, {"KEYS", "*marker*"}).elements) {
    found.insert(key.text);
  }
  std::map<std::int64_t, std::set<bool>> executed;  // by the start of a write
  for (const auto& entry : history()) {
    if (entry.op != HistoryOp::kPut) {
      continue;
    }
    const auto key = entry.value.value_or("");
    const bool exists = found.contains(key);
    executed[entry.start_ns].insert(exists);
    if (entry.ended == (exists ? Ended::kFailed : Ended::kOk)) {
      cluster_.fail(Failure::kSafety, "a divided write reports its outcome",
                    fmt::format("{} {}, and node {} answered {} at {} ms", key,
                                exists ? "exists" : "is missing", entry.node,
                                exists ? entry.err : "OK", entry.end_ns / 1'000'000));
    }
  }
  for (const auto& write : executed) {
    counts_["partial writes"] += write.second.size() - 1;
  }
  Caller::Args args{"EXISTS", "absent"};
  args.insert(args.end(), found.begin(), found.end());
  if (const auto count = caller_.insist(target, args).integer; count != std::ssize(found)) {
    cluster_.fail(Failure::kSafety, "a divided count is the sum of its parts",
                  fmt::format("EXISTS finds {} of {} keys", count, found.size()));
  }
}

// A transaction may be refused while it is queued.
void ScopeLoad::expect_cross_slot(std::vector<Caller::Args> commands) {
  const auto node = caller_.any_node(random_);
  commands.insert(commands.begin(), Caller::Args{"SELECT", kScopedKeyspace});
  require_at_rest(caller_, "only scope=partition divides commands", [&] {
    const auto reply = caller_.await_last(node, commands);
    return has_code(reply, ErrorCode::kCrossSlot) || has_code(reply, ErrorCode::kExecAbort)
               ? ""
               : fmt::format("node {} answered {} with '{}'", node.value(),
                             fmt::join(commands.back(), " "), reply.text);
  });
}

void ScopeLoad::check() {
  if (cluster_.table().find(ByteView(kScopedKeyspace)) == nullptr) {
    return;
  }
  const Target target{caller_.any_node(random_), kScopedKeyspace};
  check_markers(target);
  const auto one = tags_.front() + "other";
  const auto two = tags_.back() + "other";
  const Caller::Args write{"MSET", one, "1", two, "1"};
  require_at_rest(caller_, "scope=partition divides transactions", [&] {
    const auto reply = caller_.await_last(
        caller_.any_node(random_),
        {{"SELECT", kScopedKeyspace}, {"MULTI"}, {"DEL", one}, {"DEL", two}, {"EXEC"}});
    return reply.elements.size() == 2 ? "" : fmt::format("EXEC got '{}'", reply.text);
  });
  expect_cross_slot({{"MSETNX", one, "1", two, "1"}});
  expect_cross_slot({{"EVAL", "return 1", "2", one, two}});
  expect_cross_slot({{"WATCH", one}, {"MULTI"}, write, {"EXEC"}});
  // A cluster whose version has not risen refuses this scope.
  const Caller::Args alter{"KV.KEYSPACE", "ALTER", kScopedKeyspace, "scope=transaction"};
  if (!caller_.await_last(caller_.any_node(random_), {alter}).is_error()) {
    caller_.insist(target, {"MGET", one, two});
    expect_cross_slot({{"MULTI"}, {"DEL", one}, {"DEL", two}, {"EXEC"}});
  }
  caller_.insist(target, {"KV.KEYSPACE", "ALTER", kScopedKeyspace, "scope=keyspace"});
  expect_cross_slot({write});
  expect_cross_slot({{"MGET", one, two}});
  expect_cross_slot({{"MULTI"}, {"DEL", one}, {"DEL", two}, {"EXEC"}});
}

void ScopeLoad::report(Outcome& outcome) {
  std::ranges::move(history(), std::back_inserter(outcome.history));
}

const LoadType kScopeLoad = {.exclude = exclude_scope_clients, .create = create_load<ScopeLoad>};

}  // namespace kvorum::sim
