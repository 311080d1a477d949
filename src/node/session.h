// One client connection: its settings, its place in the order, and the requests that it still waits
// for.
#pragma once

#include <boost/container/deque.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "access/users.h"
#include "base/time.h"
#include "dynamo/token.h"
#include "model/level.h"
#include "node/options.h"
#include "node/pending.h"
#include "node/session/transaction.h"
#include "node/users.h"

namespace kvorum::node {

struct Session {
  ConnId id;
  std::string address;
  Door door = Door::kLogin;
  Instant since;
  std::string name;
  const access::User* user = nullptr;  // of Replica::users_; null: has to log in
  bool may_do_all = false;             // that user
  Bytes rights;                        // else: for its scripts, once it has run one
  Usage* usage = nullptr;              // that user's; null: nobody's
  Usage* host_usage = nullptr;         // its address'; null: that has no bounds
  bool limited = false;                // there are bounds to what each of its commands may add
  bool crowded = false;                // nobody only since `default` has too many connections
  bool has_proved = false;             // by a password that it is that user
  bool ends = false;                   // once what it asked is answered
  Bytes unverified_password;           // hash; accepted before the node knew the cluster's users
  int protocol = 2;
  KeyspaceId keyspace;
  std::optional<Level> read_level;  // not set: the keyspace's own
  std::optional<Level> write_level;
  // What this session has seen: nothing it reads later may be older (sequential).
  PartitionId seen_partition;
  Index seen_index;
  Receipt receipt;                 // of the last request that was no KV.* query
  dynamo::Context context;         // that belongs to it, of a leaderless keyspace
  std::vector<NodeId> waited_for;  // ... at `session`: other nodes that its read asked
  dynamo::Token token;             // what this session has seen of leaderless keyspaces
  // Some to a block, so that not each of them takes memory of its own.
  boost::container::deque<Pending, void,
                          boost::container::deque_options_t<boost::container::block_size<8>>>
      queue;
  std::size_t begun = 0;                // items at the front that have begun
  std::optional<PartitionId> begun_in;  // the last of them that is in an ordered partition
  std::size_t settings = 0;             // requests in the queue that change what later ones mean
  // Bytes of values that the replies of begun writes, and of the reads ahead of them, will have:
  // those replies come at once, whether the client reads or not.
  std::size_t owed = 0;
  // When it last had to wait because the client left replies unread. What it waited is not counted
  // against its requests' time.
  Instant stalled = Instant::min();
  Transaction transaction;
  // Begun and not done, of a leaderless keyspace.
  std::size_t open_reads = 0;
  std::size_t open_remote = 0;
};

}  // namespace kvorum::node
