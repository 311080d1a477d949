// What the rules of users (access/) need to know of the command table, and what they say of a
// request.
#pragma once

#include <cstdint>
#include <span>

#include "access/rules.h"
#include "node/commands/command_table.h"

namespace kvorum::node {

access::Categories categories_of(const CommandSpec& spec);
// The command table, then the subcommands.
const access::Catalog& catalog();

// What anybody may ask.
constexpr bool needs_no_login(Verb verb) {
  return verb == Verb::kAuth || verb == Verb::kHello || verb == Verb::kQuit ||
         verb == Verb::kReset || verb == Verb::kKvReady;
}

// Commands that reach no data, no users and no other node. A node serves only these until it has
// received the cluster's users.
constexpr bool is_node_local(Verb verb) {
  switch (verb) {
    case Verb::kPing:
    case Verb::kEcho:
    case Verb::kTime:
    case Verb::kClient:
    case Verb::kCommand:
    case Verb::kConfig:
    case Verb::kInfo:
    case Verb::kSlowLog:
    case Verb::kLatency:
    case Verb::kSelect:
    case Verb::kMulti:
    case Verb::kExec:
    case Verb::kDiscard:
    case Verb::kUnwatch:
    case Verb::kKvLevel:
    case Verb::kKvReceipt:
    case Verb::kKvStatus:
      return true;
    default:
      return false;
  }
}

// Why a request is refused.
struct Denial {
  enum class Reason : std::uint8_t { kNone, kCommand, kKey };
  Reason reason = Reason::kNone;
  ByteView object;  // the command, or the key; borrowed from the request
};

// `args`: of the command alone, without what wraps it. Of a script its declared keys; what it does
// is judged when it runs (script_caller.h).
Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args);

}  // namespace kvorum::node
