#include "node/cluster/faults.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/words.h"
#include "node/output.h"

namespace kvorum::node {
namespace {

constexpr ByteView kForbidden =
    "KV.FAULT is disabled: this server was started without --faults, or runs in the simulator";

Error generic(std::string text) { return {ErrorCode::kGeneric, std::move(text)}; }

}  // namespace

Faults::Faults(Runtime& runtime, const Membership& membership)
    : allowed_(runtime.options().faults),
      self_(runtime.self()),
      membership_(membership),
      prng_(runtime.options().seed),
      table_(runtime.self(), membership.nodes()),
      expiry_(runtime.timers()) {}

void Faults::begin(ConnId conn, std::span<const ByteView> words, Now now) {
  CHECK(!open_.contains(conn), "a connection has one fault command at a time");
  auto& open = open_[conn] = Open{};
  if (!allowed_) {
    open.error = generic(std::string(kForbidden));
    return;
  }
  auto command = parse_fault(words, membership_.nodes());
  if (!command) {
    open.error = command.error();
    return;
  }
  open.command = *command;
  if (command->verb != FaultCommand::Verb::kStatus) {
    start(conn, open, now);
  }
}

void Faults::start(ConnId conn, Open& open, Now now) {
  const auto& command = open.command;
  if (command.verb != FaultCommand::Verb::kRule) {
    put_in_force(command, now);
    for (const auto node : membership_.nodes()) {
      if (node != self_ && could_have(node, command)) {
        call(conn, open, node);
      }
    }
    return;
  }
  if (command.a == self_ || command.b == self_) {
    put_in_force(command, now);
    return;
  }
  for (const auto end : {command.b, command.a}) {
    if (end) {
      open.ends.push_back(end);
    }
  }
  const auto first = open.ends.back();
  open.ends.pop_back();
  call(conn, open, first);
}

bool Faults::could_have(NodeId node, const FaultCommand& command) const {
  return std::any_of(membership_.nodes().begin(), membership_.nodes().end(),
                     [&](NodeId other) { return other != node && command.covers(node, other); });
}

bool Faults::put_in_force(const FaultCommand& command, Now now) {
  if (!table_.apply(command, prng_.next(), now.mono)) {
    return false;
  }
  changed_ = true;
  log_.push_back({LogLevel::kWarn, "KV.FAULT " + command.text});
  return true;
}

void Faults::call(ConnId conn, Open& open, NodeId to) {
  ++open.calls;
  calls_[next_call_] = {conn, to};
  outgoing_.push_back({next_call_++, to, open.command.text});
}

bool Faults::settled(ConnId conn) const {
  const auto found = open_.find(conn);
  return found != open_.end() && found->second.calls == 0;
}

void Faults::finish(ConnId conn, ReplyWriter& reply, Now now) {
  const auto found = open_.find(conn);
  CHECK(found != open_.end(), "a fault command that was never begun");
  CHECK_EQ(found->second.calls, 0U);
  const auto open = std::move(found->second);
  open_.erase(found);
  if (open.error) {
    return reply.error(*open.error);
  }
  if (open.command.verb != FaultCommand::Verb::kStatus) {
    return reply.status("OK");
  }
  const auto lines = table_.describe(now.mono);
  reply.array(lines.size());
  for (const auto& line : lines) {
    reply.bulk(line);
  }
}

Error Faults::abandon(ConnId conn) {
  const bool begun = open_.contains(conn);
  forget(conn);
  return begun ? Error{ErrorCode::kUnknown,
                       "other nodes did not answer in time: they may have applied the command, or "
                       "may still apply it"}
               : Error{ErrorCode::kNoLeader,
                       "the command timed out before it could start; nothing was done"};
}

void Faults::forget(ConnId conn) {
  open_.erase(conn);
  std::erase_if(calls_, [conn](const auto& call) { return call.second.conn == conn; });
}

Result<void> Faults::apply(ByteView text, Now now) {
  if (!allowed_) {
    return fail(ErrorCode::kGeneric, "{}", kForbidden);
  }
  const auto command = parse_fault(split_words(text), membership_.nodes());
  if (!command) {
    return tl::unexpected(command.error());
  }
  if (command->verb == FaultCommand::Verb::kStatus || !put_in_force(*command, now)) {
    return fail(ErrorCode::kGeneric, "KV.FAULT: the command does not apply to node {}",
                self_.value());
  }
  return {};
}

std::optional<ConnId> Faults::answered(const FaultAnswer& answer) {
  const auto found = calls_.find(answer.id);
  if (found == calls_.end()) {
    return std::nullopt;
  }
  const auto [conn, to] = found->second;
  calls_.erase(found);
  auto& open = open_.at(conn);
  CHECK_GT(open.calls, 0U);
  --open.calls;
  if (open.command.verb == FaultCommand::Verb::kRule) {
    settle_rule(conn, open, to, answer);
  } else {
    settle_healing(open, to, answer);
  }
  return open.calls == 0 ? std::optional(conn) : std::nullopt;
}

void Faults::settle_rule(ConnId conn, Open& open, NodeId to, const FaultAnswer& answer) {
  if (answer.kind == FaultAnswer::Kind::kDone) {
    return;
  }
  if (answer.kind == FaultAnswer::Kind::kUnknown) {
    open.error = Error{ErrorCode::kUnknown,
                       fmt::format("node {} did not answer ({}): the rule may be in force there",
                                   to.value(), answer.why)};
  } else if (answer.kind == FaultAnswer::Kind::kRefused) {
    open.error = generic(answer.why);
  } else if (open.ends.empty()) {
    open.error = generic(fmt::format("KV.FAULT: node {} was not reached ({}); nothing was done",
                                     to.value(), answer.why));
  } else {
    const auto other = open.ends.back();
    open.ends.pop_back();
    call(conn, open, other);
  }
}

// All are asked, whatever one of them says.
void Faults::settle_healing(Open& open, NodeId to, const FaultAnswer& answer) {
  if (answer.kind == FaultAnswer::Kind::kDone || answer.kind == FaultAnswer::Kind::kAbsent ||
      open.error) {
    return;
  }
  open.error =
      answer.kind == FaultAnswer::Kind::kRefused
          ? generic(fmt::format("node {}: {}", to.value(), answer.why))
          : Error{ErrorCode::kUnknown,
                  fmt::format("node {} did not answer ({}): its rules may still be in force",
                              to.value(), answer.why)};
}

void Faults::drain(Output& out, Now now) {
  if (table_.expire(now.mono)) {
    changed_ = true;
    log_.push_back({LogLevel::kWarn, "KV.FAULT: a rule has expired"});
  }
  if (std::exchange(changed_, false)) {
    out.fault_rules = table_.rules();
  }
  out.fault_calls.insert(out.fault_calls.end(), std::make_move_iterator(outgoing_.begin()),
                         std::make_move_iterator(outgoing_.end()));
  outgoing_.clear();
  std::move(log_.begin(), log_.end(), std::back_inserter(out.log));
  log_.clear();
  expiry_.set(table_.next_expiry());
}

}  // namespace kvorum::node
