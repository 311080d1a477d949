#include "node/dispatch/once_refusals.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "commands/commands.h"
#include "commands/prefixes.h"
#include "commands/rights.h"
#include "node/base/session/immediate.h"
#include "node/base/session/transaction.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

// Errors in the request itself, and that of a connection which has not said whose it is.
// CROSSSLOT is not among them: it depends on the keyspace's layout, and on WATCH.
bool refuses_every_attempt(ErrorCode code) {
  return code == ErrorCode::kGeneric || code == ErrorCode::kSyntax || code == ErrorCode::kNoAuth ||
         (code == ErrorCode::kCrossSlot && KVORUM_MUTANT(kUnloggedCrossSlot));
}

// Empty if no limits and no permissions would make it a write that KV.ONCE can number.
std::optional<Command> numbered_write(Args args) {
  auto parsed = parse(args, {.value_bytes = kMaxValueBytes});
  if (!parsed || parsed->handler != Handler::kData || !is_write(parsed->command.op) ||
      covers_everything(parsed->command.op)) {
    return std::nullopt;
  }
  return std::move(parsed->command);
}

// In the partition to which the transaction would have gone.
std::optional<Slot> slot_of_transaction(const Transaction& transaction) {
  auto slot = transaction.slot();
  slot = slot ? slot : transaction.refused_slot;
  return slot || transaction.watched.empty() ? slot : slot_of(transaction.watched.front().key);
}

}  // namespace

std::optional<OnceRefusals::Replacement> OnceRefusals::replace(const Session& session,
                                                               const Invocation& call,
                                                               const Error& error,
                                                               const Transaction* executed) {
  const auto* keyspace = deps_.keyspaces.of(session);
  const auto args = call.command().args;
  const auto& around = call.wrappers();
  if (refuses_every_attempt(error.code) || !call.is_once_write() ||
      (keyspace != nullptr && keyspace->leaderless()) || !around) {
    return std::nullopt;
  }
  // The client repeats the attempt at the owner, which knows the earlier ones.
  const auto* redirect = executed != nullptr ? executed->redirect.get() : nullptr;
  if (redirect != nullptr || error.code == ErrorCode::kMoved) {
    return Replacement{
        std::make_unique<Refusal>(deps_.sessions, redirect != nullptr ? *redirect : error)};
  }
  const auto numbers = parse_once_numbers(args);
  const auto write = numbered_write(args.subspan(3));
  if (!numbers || (!write && executed == nullptr)) {
    return std::nullopt;
  }
  const auto slot = write ? slot_of_any_key(*write) : slot_of_transaction(*executed);
  auto unknown = unknown_outcome(error);
  if (session.login.user != nullptr && deps_.users.directory().is_known()) {
    if (may_log(session, args, error)) {
      auto command = logged_refusal(session, *numbers, error);
      if (auto request = deps_.router.route_to(slot, session, command, around->receipt)) {
        name_known_refusal(command, (*request)->partition, true);
        return Replacement{std::move(*request), std::move(command)};
      }
    }
    argument_ = unknown.detail;
    Command lookup{.op = Op::kOnceReply,
                   .number = numbers->client,
                   .number2 = numbers->seq,
                   .args = {session.login.user->name, argument_}};
    if (auto request = deps_.router.route_to(slot, session, lookup, around->receipt)) {
      return Replacement{std::move(*request), std::move(lookup)};
    }
  }
  return Replacement{std::make_unique<Refusal>(deps_.sessions, std::move(unknown))};
}

void OnceRefusals::name_known_refusal(Command& command, std::optional<PartitionId> id,
                                      bool is_refusal) {
  const auto* partition = id ? deps_.partitions.find(*id) : nullptr;
  if (partition == nullptr) {
    return;
  }
  const auto known =
      partition->machine().refusal_of(ClientId(static_cast<std::uint64_t>(command.number)),
                                      static_cast<std::uint64_t>(command.number2));
  if (is_refusal || known != Version()) {
    mark_ = fmt::format("{}:{}", command.args[1], known.packed);
    command.args[1] = mark_;
  }
}

bool OnceRefusals::may_log(const Session& session, Args once, const Error& error) const {
  using enum ErrorCode;
  constexpr ErrorCode kVerdicts[] = {kOom, kNoPerm, kTooLong, kExecAbort, kCrossSlot};
  const Parsed outer{Handler::kKvOnce, {}, &cmd::spec_of(Handler::kKvOnce)};
  return std::ranges::contains(kVerdicts, error.code) &&
         judge(*session.login.user, outer, once, {deps_.keyspaces.table(), session.keyspace})
                 .reason == Denial::Reason::kNone;
}

Command OnceRefusals::logged_refusal(const Session& session, const OnceNumbers& numbers,
                                     const Error& error) {
  argument_ = encoded(
      {.op = Op::kRefuse, .number = static_cast<std::int64_t>(error.code), .args = {error.detail}});
  Command command{.op = Op::kOnce,
                  .number = numbers.client,
                  .number2 = numbers.seq,
                  .args = {argument_, numbers.answered_below}};
  add_once_user(session, command);
  return command;
}

}  // namespace kvorum::node
