#include "node/base/cluster/faults.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/words.h"
#include "model/cluster/node_zones.h"
#include "node/base/output.h"

namespace kvorum::node {
namespace {

constexpr ByteView kForbidden =
    "KV.FAULT is disabled: this server was started without --faults, or runs in the simulator";
constexpr ByteView kNoRuleSet = "; nothing was done";
// Each call takes a connection. With so many open, the next link of a zone waits.
constexpr std::size_t kFaultCallWindow = 8;

NodeZones zones_of_members(const Membership& membership) {
  NodeZones zones;
  for (const auto node : membership.nodes()) {
    const auto* member = membership.list().find(node);
    zones[node] = member == nullptr ? "" : member->zone;
  }
  return zones;
}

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
  auto expanded = expand_fault(words, zones_of_members(membership_));
  if (!expanded) {
    open.error = expanded.error();
    return;
  }
  open.commands = std::move(expanded->commands);
  open.names_zone = expanded->names_zone;
  if (open.commands.front().verb != FaultCommand::Verb::kStatus) {
    advance(conn, open, now);
  }
}

void Faults::advance(ConnId conn, Open& open, Now now) {
  while (open.started < open.commands.size() && open.calls < kFaultCallWindow) {
    start(conn, open, open.started++, now);
  }
}

void Faults::start(ConnId conn, Open& open, std::size_t index, Now now) {
  const auto& command = open.commands[index];
  if (command.verb != FaultCommand::Verb::kRule) {
    put_in_force(command, now);
    for (const auto node : membership_.nodes()) {
      if (node != self_ && could_have(node, command)) {
        send(open, {conn, index, node, NodeId()}, now);
      }
    }
    return;
  }
  Call call{conn, index, command.a, command.b};
  if (command.kind == FaultKind::kBandwidth) {
    call.fallback = NodeId();  // only the sender can apply it
  } else if (open.names_zone ? command.b < command.a : !command.a || command.b == self_) {
    std::swap(call.to, call.fallback);
  }
  send(open, call, now);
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

void Faults::send(Open& open, const Call& call, Now now) {
  const auto& command = open.commands[call.command];
  if (call.to == self_) {
    put_in_force(command, now);
    open.has_set_rule = true;
    return;
  }
  ++open.calls;
  calls_[next_call_] = call;
  outgoing_.push_back({next_call_++, call.to, command.text});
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
  if (open.error && open.has_set_rule) {
    ByteView why = open.error->detail;
    why.remove_suffix(why.ends_with(kNoRuleSet) ? kNoRuleSet.size() : 0);
    const auto* part = open.names_zone ? "a part of the zone" : "some directions";
    return reply.error(
        Error{ErrorCode::kUnknown, fmt::format("the rule may cover only {}: {}", part, why)});
  }
  if (const auto& error = open.error ? open.error : open.skipped; error && !open.has_set_rule) {
    return reply.error(*error);
  }
  if (open.commands.front().verb != FaultCommand::Verb::kStatus) {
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
    return std::unexpected(command.error());
  }
  if (command->verb == FaultCommand::Verb::kStatus || !put_in_force(*command, now)) {
    return fail(ErrorCode::kGeneric, "KV.FAULT: the command does not apply to node {}",
                self_.value());
  }
  return {};
}

std::optional<ConnId> Faults::answered(const FaultAnswer& answer, Now now) {
  const auto found = calls_.find(answer.id);
  if (found == calls_.end()) {
    return std::nullopt;
  }
  const auto call = found->second;
  calls_.erase(found);
  auto& open = open_.at(call.conn);
  CHECK_GT(open.calls, 0U);
  --open.calls;
  if (open.commands.front().verb == FaultCommand::Verb::kRule) {
    settle_rule(open, call, answer, now);
  } else {
    settle_healing(open, call.to, answer);
  }
  advance(call.conn, open, now);
  return open.calls == 0 ? std::optional(call.conn) : std::nullopt;
}

// An unknown outcome replaces any other error, and is never replaced by one.
void Faults::settle_rule(Open& open, const Call& call, const FaultAnswer& answer, Now now) {
  if (answer.kind == FaultAnswer::Kind::kDone) {
    open.has_set_rule = true;
  } else if (answer.kind == FaultAnswer::Kind::kUnknown) {
    open.error = Error{ErrorCode::kUnknown,
                       fmt::format("node {} did not answer ({}): the rule may be in force there",
                                   call.to.value(), answer.why)};
  } else if (answer.kind == FaultAnswer::Kind::kRefused) {
    const bool is_old = answer.why.ends_with("unknown argument 'bandwidth'");
    open.error = open.error.value_or(
        generic(is_old ? fmt::format("KV.FAULT: node {} runs a release without bandwidth limits",
                                     call.to.value())
                       : answer.why));
  } else if (call.fallback && call.fallback != call.to) {
    send(open, {call.conn, call.command, call.fallback, NodeId()}, now);
  } else {
    auto& error = answer.kind == FaultAnswer::Kind::kAbsent ? open.skipped : open.error;
    error = error.value_or(generic(fmt::format("KV.FAULT: node {} was not reached ({}){}",
                                               call.to.value(), answer.why, kNoRuleSet)));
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
