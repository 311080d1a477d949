#include "node/dispatch/transaction_builder.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "commands/prefixes.h"
#include "commands/subcommands.h"
#include "kv/machine/machine.h"
#include "model/calls.h"
#include "model/entry.h"
#include "model/keys.h"
#include "model/transaction.h"
#include "node/base/session/exec_reply.h"
#include "node/base/version.h"
#include "node/features/cluster_port/slot_query.h"
#include "node/replication/leaderless/merge_commands.h"

namespace kvorum::node {
namespace {

// A long buffer gets its greatest size at once, so that it is never copied again. Pages take no
// memory until they are touched. Returns false if the system has no address space to spare.
bool reserve_address_space(Bytes& buffer, std::size_t bytes) {
  try {
    buffer.reserve(bytes);
    return true;
  } catch (const std::bad_alloc&) {
    return false;
  }
}

Command say(ByteView text, bool status) {
  Command command;
  command.op = Op::kSay;
  command.flags = status ? kIfPresent : 0;
  command.args = {text};
  return command;
}

// SCRIPT LOAD in a transaction caches the script in the transaction's partition, as EVAL does.
Command load_only(ByteView text) {
  return {.op = Op::kCall,
          .flags = kVersion6 | kOnlyLoads,
          .number = static_cast<std::int64_t>(Call::eval),
          .args = {text, "0"}};
}

Command queued_commands(const Transaction& transaction) {
  return {.op = Op::kExec, .args = {ByteView(), transaction.commands}};
}

// Scripts and SORT name the partitions of their keyspace (reach_of()).
bool carries_layout(const Transaction& transaction) {
  return holds_finder(queued_commands(transaction));
}

}  // namespace

void move_into_request(Command& command, std::size_t at, Bytes argument, Request& request) {
  auto bare = command;
  bare.args.clear();
  Bytes head;
  encode(bare, head);
  head.pop_back();  // the number of arguments
  put_varint(head, command.args.size());
  for (std::size_t i = 0; i < at; ++i) {
    put_bytes(head, command.args[i]);
  }
  put_varint(head, argument.size());
  argument.insert(0, head);
  for (auto i = at + 1; i < command.args.size(); ++i) {
    put_bytes(argument, command.args[i]);
  }
  request.saved_command = std::move(argument);
  command = decoded(request.saved_command);
}

Result<void> TransactionBuilder::check_available(const Session& session) const {
  const auto* keyspace = keyspaces_.of(session);
  if (keyspace == nullptr) {
    return std::unexpected(keyspaces_.missing());
  }
  if (keyspace->leaderless() && keyspace->conflict != Conflict::kMerge) {
    return fail(ErrorCode::kGeneric,
                "transactions are not available in a leaderless keyspace (use an ordered one, or "
                "conflict=merge): no command between MULTI and EXEC is executed");
  }
  return {};
}

Result<void> TransactionBuilder::add(Session& session, const Invocation& call) {
  if (auto available = check_available(session); !available) {
    return available;
  }
  const auto args = call.command().args;
  if (!call.wrappers()) {
    return std::unexpected(call.wrappers().error());
  }
  const auto& wrapped = *call.wrappers();
  if (wrapped.level || wrapped.receipt || wrapped.context) {
    return fail(ErrorCode::kGeneric,
                "put KV.AT, KV.CONTEXT and KV.RECEIPT before EXEC, not inside the transaction");
  }
  if (same_word(args[0], "SHUTDOWN")) {
    return fail(ErrorCode::kGeneric, "Command not allowed inside a transaction: 'shutdown'");
  }
  const auto* const help = help_subject(args);
  if (const auto known = look_up_queued(call.command());
      !known && help == nullptr && node_subcommand(args) == nullptr) {
    return std::unexpected(known.error());
  }
  Command command;
  auto parsed = help != nullptr ? Result<Parsed>(Parsed{Handler::kCommand, {}, help})
                                : builder_.parse_checked(session, call.command());
  if (!parsed &&
      (parsed.error().code == ErrorCode::kNoPerm || parsed.error().code == ErrorCode::kNoAuth ||
       parsed.error().code == ErrorCode::kLoading)) {
    return std::unexpected(parsed.error());
  }
  const auto conditioned = parsed ? condition(wrapped, parsed->command) : Result<void>();
  Bytes why;
  if (!parsed || !conditioned) {  // as in Redis, EXEC tells it at its place
    const auto& error = parsed ? conditioned.error() : parsed.error();
    why = error.detail;
    session.transaction.note_refused(args);
    command.op = Op::kRefuse;
    command.number = static_cast<std::int64_t>(error.code);
    command.args = {why};
  } else if (auto inner = nested(session, *parsed, args)) {
    command = std::move(*inner);
  } else {
    return std::unexpected(inner.error());
  }
  return admit(session, command, args);
}

Result<void> TransactionBuilder::add_cluster_command(Session& session, Args args,
                                                     RequestPtr request) {
  if (auto available = check_available(session); !available) {
    return available;
  }
  if (request == nullptr) {
    return parse_slot_query(args).and_then([&](Command&& query) {
      builder_.limit(query);
      return admit(session, query, args);
    });
  }
  return QueuedNodeCommands::add_request(session, args, std::move(request)).and_then([&] {
    auto placeholder = say(ExecReply::kPlaceholder, true);
    return admit(session, placeholder, args);
  });
}

Result<void> TransactionBuilder::admit(Session& session, Command& command, Args args) const {
  if (const auto& keyspace = *keyspaces_.of(session); keyspace.leaderless()) {
    if (auto served = check_nested_merge(command, merge_features(keyspace)); !served) {
      return std::unexpected(std::move(served.error()));
    }
  }
  if (auto routed = router_.check_queued(session, command); !routed) {
    return routed;
  }
  return push(session, command, args);
}

Result<void> TransactionBuilder::push(Session& session, const Command& command, Args args) const {
  auto& transaction = session.transaction;
  if (transaction.state == Transaction::State::kRefused) {
    transaction.note_refused(args);
    return {};  // EXEC will run none of its commands
  }
  if (auto appended = append(session, command); !appended) {
    return appended;
  }
  transaction.writes = transaction.writes || is_write(command.op);
  transaction.walks = transaction.walks || command.op == Op::kKeys || command.op == Op::kScan ||
                      command.op == Op::kRandomKey;
  ++transaction.count;
  return {};
}

Result<void> TransactionBuilder::append(Session& session, const Command& command) const {
  auto& transaction = session.transaction;
  auto& commands = transaction.commands;
  const auto added = request_bytes(command);  // more than its encoding takes
  const auto needed = commands.size() + added;
  const auto capacity = commands.capacity();
  const bool is_long = needed > kLongTransactionBytes;
  if (auto fits = is_long ? check_size(needed) : Result<void>(); !fits) {
    return fits;
  }
  if ((is_long || needed > capacity) &&
      !session.account->has_room(is_long ? added : std::max(needed - capacity, capacity))) {
    return std::unexpected(session.account->memory().refuse());
  }
  if (is_long && needed + kTransactionSpareBytes > capacity) {
    const auto most = std::max(needed, std::min(memory_limit(), kMaxCommandBytes));
    if (!reserve_address_space(commands, most + kTransactionSpareBytes)) {
      return std::unexpected(session.account->memory().refuse());
    }
  }
  encode(command, commands);
  const bool is_reserved = is_long || commands.capacity() > 2 * kLongTransactionBytes;
  transaction.commands_charge = {
      *session.account, MemoryKind::kTransactions,
      (is_reserved ? commands.size() : string_bytes(commands.capacity())) +
          transaction.node_command_bytes};
  return check_size(commands.size());
}

std::size_t TransactionBuilder::memory_limit() const {
  Command exec{.op = Op::kExec, .args = {}};
  builder_.limit(exec);
  return std::size_t{exec.memory_limit_kb} << 10;
}

Result<void> TransactionBuilder::check_size(std::size_t bytes) const {
  if (bytes > kMaxCommandBytes) {
    return fail(ErrorCode::kTooLong, "a transaction is longer than {} bytes", kMaxCommandBytes);
  }
  if (const auto limit = memory_limit(); bytes > limit) {
    return std::unexpected(kv::over_memory_limit(limit));
  }
  return {};
}

Result<Command> TransactionBuilder::finish(Session& session, bool logged) {
  executed_ = std::exchange(session.transaction, {});
  if (!executed_.is_open()) {
    session.transaction = std::move(executed_);  // it goes on watching
    return fail(ErrorCode::kGeneric, "EXEC without MULTI");
  }
  executed_.release_charges();  // the request is charged instead
  const bool has_failed_watch = executed_.is_watching() && executed_.watched.empty();
  if (executed_.state == Transaction::State::kRefused || has_failed_watch) {
    return fail(ErrorCode::kExecAbort);
  }
  if (logged && executed_.walks) {
    return fail(
        ErrorCode::kGeneric,
        "KV.ONCE cannot store the replies of KEYS, SCAN and RANDOMKEY, which differ between nodes");
  }
  const auto* keyspace = keyspaces_.of(session);
  if (logged && executed_.refused_slot && !executed_.slot() && keyspace != nullptr &&
      keyspace->partitions > 1) {
    return fail(ErrorCode::kExecAbort);  // without keys it would miss its earlier attempts
  }
  if (!executed_.watched.empty()) {
    if (auto added = add_conditions(keyspace); !added) {
      return std::unexpected(std::move(added.error()));
    }
  }
  Command command;
  command.op = executed_.writes || logged ? Op::kExec : Op::kExecRead;
  command.number = executed_.count;
  builder_.limit(command);
  command.args = {executed_.conditions, executed_.commands};
  if (!executed_.absent_keys.empty()) {
    command.op = is_write(command.op) ? Op::kExecWatched : Op::kExecRead;
    command.args.push_back(executed_.absent_keys);
  }
  return command;
}

Result<void> TransactionBuilder::add_conditions(const Keyspace* keyspace) {
  if (keyspace == nullptr) {
    return std::unexpected(keyspaces_.missing());
  }
  const auto is_dropped = [this](const Watched& one) {
    return keyspaces_.is_dropped(one.partition) && !KVORUM_MUTANT(kDroppedWatch);
  };
  if (!keyspace->leaderless() && std::ranges::any_of(executed_.watched, is_dropped)) {
    // The condition fails in the partition of the commands, wherever the watched keys are now.
    ByteView any_key = executed_.watched.front().key;
    each_key(queued_commands(executed_), [&any_key](ByteView key) { any_key = key; });
    put_condition(any_key, Watched::kChanged, executed_.conditions);
    return {};
  }
  for (const auto& [key, partition, version, watched_at] : executed_.watched) {
    if (keyspace->partition_of(slot_of(key)) != partition) {
      return fail(ErrorCode::kCrossSlot, "a watched key is in another keyspace");
    }
    put_condition(key, version, executed_.conditions);
    if (version == Version()) {
      put_absent_key(key, watched_at, executed_.absent_keys);
    }
  }
  return {};
}

void TransactionBuilder::attach_node_commands(Session& session, Pending& exec) {
  if (!executed_.node_commands.empty()) {
    exec.filter = std::make_unique<ExecReply>(session, std::exchange(executed_.node_commands, {}));
    exec.charge.add(executed_.node_command_bytes);
    session.has_filters = true;
  }
}

void TransactionBuilder::move_if_long(Command& exec, Request& request) {
  if (executed_.commands.size() <= kLongTransactionBytes) {
    return;
  }
  move_into_request(exec, 1, std::exchange(executed_.commands, {}), request);
}

const Transaction& TransactionBuilder::discard(Session& session) {
  if (session.transaction.is_open()) {
    executed_ = std::exchange(session.transaction, {});
    executed_.release_charges();
  }
  return executed_;
}

void TransactionBuilder::abort_in_new_keyspaces(const Sessions& sessions,
                                                PartitionId first_new) const {
  for (const auto& [id, session] : sessions) {
    const auto* const user = session->login.user;
    const auto* const keyspace = session->transaction.count > 0 ? keyspaces_.of(*session) : nullptr;
    if (keyspace == nullptr) {
      continue;
    }
    auto& transaction = session->transaction;
    if (keyspace->original_partition() < first_new) {
      if (has_former_layout(*keyspace, queued_commands(transaction))) {
        const auto commands = in_present_layout(*keyspace, transaction.commands);
        transaction.commands = commands;  // a copy keeps the reserved capacity
      }
      continue;
    }
    if ((user != nullptr && user->has_database_rules()) || keyspace->leaderless() ||
        (carries_layout(transaction) && !KVORUM_MUTANT(kQueuedLayout))) {
      transaction.refuse();
    }
  }
}

Result<Command> TransactionBuilder::nested(Session& session, const Parsed& parsed, Args args) {
  switch (parsed.handler) {
    case Handler::kData:
      if (parsed.command.op == Op::kFlush && parsed.command.number != 0) {
        return fail(ErrorCode::kGeneric,
                    "a transaction is limited to one keyspace: use FLUSHDB to empty it");
      }
      if (parsed.command.op == Op::kLoadScript) {
        builder_.scripts().note_queued_text(session, parsed.command.args[0]);
        auto load = load_only(parsed.command.args[0]);
        builder_.limit(load);
        return load;
      }
      break;
    case Handler::kPing:
      return args.size() > 1 ? say(args[1], false) : say("PONG", true);
    case Handler::kEcho:
      return say(args[1], false);
    case Handler::kUnwatch:
      return say("OK", true);
    case Handler::kSelect:
      if (keyspaces_.is_selected(session, args[1])) {
        return say("OK", true);
      }
      return fail(ErrorCode::kGeneric,
                  "a transaction is limited to one keyspace: send SELECT before MULTI");
    default:
      return node_commands_.add(session, parsed, args).transform([] {
        return say(ExecReply::kPlaceholder, true);
      });
  }
  auto command = parsed.command;
  if (cmd::spec_of(command).has(cmd::kNoMulti)) {
    return fail(ErrorCode::kGeneric, "Command not allowed inside a transaction: '{}'",
                lower(args[0]));
  }
  builder_.complete(session, command);
  return command;
}

}  // namespace kvorum::node
