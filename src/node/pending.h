// What may wait in a connection's queue: one type for each kind of request. Each has its own
// begin(), ready(), answer() and expire() in the file named here; order.cc has the rules of the
// queue and knows what these are, not what they do.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "dynamo/version.h"
#include "model/keyspace.h"
#include "model/level.h"
#include "node/commands/commands.h"
#include "node/session/walk.h"
#include "node/stats/slow_log.h"

namespace kvorum::node {

// What a request on data asks for, and what it gets.
struct Terms {
  std::optional<Level> asked;  // else the keyspace's own
  Level met;
  PartitionId partition;      // of several keys the first one's
  bool with_receipt = false;  // KV.RECEIPT <command>
  bool in_session = false;    // leaderless: it answers no less than its session has seen
  bool causal = false;        // ... and its keyspace is
  bool catches_up = false;    // ... and a write is done where its node has all that
};

// What stands before a command: KV.AT, KV.CONTEXT, KV.IF, KV.RECEIPT.
struct Wrappers {
  std::optional<Level> level;
  std::optional<dynamo::Context> context;
  std::optional<std::uint64_t> if_version;  // packed; 0: the row must not be there
  bool receipt = false;
};

// The receipt of such a request, as far as it is known before it is answered.
inline Receipt begin_receipt(const Terms& terms) {
  Receipt receipt;
  receipt.asked = terms.asked.value_or(terms.met);
  receipt.met = terms.met;
  receipt.partition = terms.partition;
  return receipt;
}

// Over partitions whose rows stay as they are while it reads them.
struct OrderedWalk {
  Walk walk;
  PartitionId held;
  std::shared_ptr<const void> hold;
  Index index;         // that its rows are at
  bool tells = false;  // a part of the answer is written
};

// ordered.cc
struct OrderedRead {
  Terms terms;
  bool everywhere = false;  // KEYS, DBSIZE, ...: all partitions of the keyspace
  // A write of this connection was open before it: answered when that is applied.
  bool behind_write = false;
  std::uint64_t barrier = 0;            // confirmed once the partition's confirmed() >= it
  std::vector<std::uint64_t> barriers;  // everywhere: of each partition of the keyspace
  Index at_least;                       // and applied >= this
  std::unique_ptr<OrderedWalk> walk;    // of many rows
  Bytes command;                        // encoded
};

// transaction.cc: WATCH, as a read of all partitions.
struct WatchRequest : OrderedRead {
  bool starts_tracking = false;  // it has proposed that its partitions track deletions
};

// ordered.cc
struct OrderedWrite {
  Terms terms;
  bool everywhere = false;      // FLUSHDB: all partitions of the keyspace
  bool all_databases = false;   // FLUSHALL: of these, too
  std::uint64_t seals = 0;      // the outbox's when it was handed in
  std::size_t outstanding = 0;  // partitions that have not applied it
  Bytes command;                // encoded, if it had to wait before it began
};

// leaderless_order.cc: of keys of a leaderless keyspace.
struct LeaderlessOperation {
  Terms terms;
  bool write = false;
  std::uint64_t id = 0;                 // of the Leaderless::Request
  std::optional<dynamo::Context> seen;  // KV.CONTEXT: what its writer has seen
  Bytes command;                        // encoded; once begun, what its answer needs of it
};

// What other nodes are asked about (queries.h).
struct Asking {};

// ask.cc: KV.SEARCH, and what walks over the rows of a leaderless keyspace.
struct Question : Asking {
  Terms terms;
  Bytes command;               // encoded
  std::unique_ptr<Walk> walk;  // over the rows that are here
};

// lead.cc: KV.LEAD
struct LeadRequest : Asking {};

// tell.cc: KV.SEND
struct SendRequest : Asking {
  Bytes words;  // packed
  WallMs sent;
};

// What KV.KEYSPACE CREATE and DROP, and FLUSHDB of a leaderless keyspace, do to the table.
struct KeyspaceChange {
  enum class Kind : std::uint8_t { kCreate, kDrop, kFlush };
  Kind kind = Kind::kFlush;
  Keyspace keyspace;           // kCreate; the others: its name
  bool all_databases = false;  // kFlush: these, too
};

// keyspaces.cc: changes a row of group 0, again until it finds the row as it was.
struct MetaChange {
  Terms terms;
  std::uint64_t version = 0;  // of what it makes
  bool applied = false;       // and the other nodes are asked whether they know
};

struct TableChange : MetaChange {
  std::unique_ptr<KeyspaceChange> change;
};

// users.cc: ACL SETUSER and DELUSER
struct UsersChange : MetaChange {
  Bytes words;  // packed
  std::int64_t deleted = 0;
};

// verbs.cc: KV.FAULT
struct FaultRequest {
  Bytes words;  // packed
};

// What can be answered as soon as it is the first.
struct Immediate {};

// verbs.cc: what the node answers by itself.
struct NodeCommand : Immediate {
  Verb verb = Verb::kPing;
  Bytes words;  // packed
};

// users.cc: AUTH and HELLO
struct LoginRequest {
  NodeCommand command;
  Instant due;  // who has guessed before waits
};

struct Refusal : Immediate {
  Error error;
  bool close = false;  // and then the connection ends
};

// A request behind a setting (SELECT, KV.LEVEL, RESET, WATCH), which changes what it may mean:
// looked at when that has run.
struct Unread : Immediate {
  Bytes words;  // packed
};

// A request in its connection's queue. "Begun": its write is in the outbox, or its read waits for
// what its level asks. The begun ones are always at the front of the queue, all of one partition;
// MULTI and what is queued behind it may be among them.
struct Pending {
  Instant arrived;
  bool begun = false;
  bool setting = false;
  std::size_t owed = 0;  // counted in Session::owed
  Brief brief;
  std::variant<OrderedRead, WatchRequest, OrderedWrite, LeaderlessOperation, Question, LeadRequest,
               SendRequest, TableChange, UsersChange, FaultRequest, NodeCommand, LoginRequest,
               Refusal, Unread>
      request;

  // What only says that a transaction has begun, or goes on.
  bool is_part() const {
    const auto* command = as<NodeCommand>();
    return command != nullptr && !setting &&
           (command->verb == Verb::kMulti || command->verb == Verb::kQueued);
  }
  MetaChange* as_change() {
    auto* const table = as<TableChange>();
    return table != nullptr ? table : static_cast<MetaChange*>(as<UsersChange>());
  }
  template <class Request>
  Request* as() {
    return std::get_if<Request>(&request);
  }
  template <class Request>
  const Request* as() const {
    return std::get_if<Request>(&request);
  }
};

// Whether it is about data, and so has a command and terms.
template <class Request>
concept OnData = requires(Request request) {
  request.command;
  request.terms;
};

}  // namespace kvorum::node
