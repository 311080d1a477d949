// KV.FAULT at one node: its own rules, and the commands of its clients that other nodes must carry
// out.
//
// A rule is in force at one end of its link, for both directions: at the node that was asked if
// that is an end, else at the first named one that answers. Healing and releasing go to all nodes
// that could have such a rule. Between nodes the commands take connections of their own, so that a
// cut never keeps its own healing out.
//
// A command with a zone becomes one command per link. Each goes to the end with the lower id first,
// so that a repetition replaces the rule, whichever node receives it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/prng.h"
#include "model/cluster/fault.h"
#include "model/reply.h"
#include "node/base/cluster/membership.h"
#include "node/base/fault_table.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "node/base/runtime.h"

namespace kvorum::node {

class Faults {
 public:
  Faults(Runtime& runtime, const Membership& membership);

  // A client's command has come to the front of its connection's queue. `words` stand behind
  // KV.FAULT.
  void begin(ConnId conn, std::span<const ByteView> words, Now now);
  bool settled(ConnId conn) const;
  // Answers the command of begin(), once it is settled.
  void finish(ConnId conn, ReplyWriter& reply, Now now);
  // The client's patience is over before it is settled.
  Error abandon(ConnId conn);
  void forget(ConnId conn);

  // Another node's command; in force after the next drain().
  Result<void> apply(ByteView text, Now now);
  // The answer to a call, unless nobody waits for it any more. The connection whose command is
  // settled by it.
  std::optional<ConnId> answered(const FaultAnswer& answer, Now now);

  // This node's rules, without their message counts.
  std::vector<std::string> rules(Instant now) const { return table_.describe(now, false); }

  const std::vector<FaultRule>& active_rules() const { return table_.rules(); }

  void on_members() { table_.set_members(membership_.nodes()); }
  void drain(Output& out, Now now);

 private:
  struct Open {
    std::vector<FaultCommand> commands;
    bool names_zone = false;
    std::size_t started = 0;  // of the commands
    std::size_t calls = 0;    // without an answer
    bool has_set_rule = false;
    std::optional<Error> error;
    std::optional<Error> skipped;  // a rule whose nodes are down; an error only if no rule was set
  };
  struct Call {
    ConnId conn;
    std::size_t command = 0;
    NodeId to;
    NodeId fallback;  // the other end of a rule's link, unless it has been tried
  };

  void advance(ConnId conn, Open& open, Now now);
  void start(ConnId conn, Open& open, std::size_t index, Now now);
  bool put_in_force(const FaultCommand& command, Now now);
  void send(Open& open, const Call& call, Now now);
  void settle_rule(Open& open, const Call& call, const FaultAnswer& answer, Now now);
  static void settle_healing(Open& open, NodeId to, const FaultAnswer& answer);
  bool could_have(NodeId node, const FaultCommand& command) const;

  bool allowed_;
  NodeId self_;
  const Membership& membership_;
  Prng prng_;
  FaultTable table_;
  Timer expiry_;
  bool changed_ = false;
  std::map<ConnId, Open> open_;
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t next_call_ = 1;
  std::vector<FaultCall> outgoing_;
  std::vector<LogLine> log_;
};

}  // namespace kvorum::node
