// A connection to a cluster for `kvorum members`, `kvorum recover` and a node that joins.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "client/client.h"
#include "model/cluster/members.h"

namespace kvorum::app {

inline constexpr Duration kAppearanceTimeout = 10s;  // for a node that was started just now
// Until the members notice a machine that has lost power.
inline constexpr Duration kDetectionTimeout = 8s;

// The reply of KV.MEMBERS LIST.
struct MemberTable {
  struct Row {
    NodeId id;
    NodeAddress address;
    MemberState state = MemberState::kActive;
    std::string role;
    bool up = false;
    std::optional<client::Endpoint> announced = std::nullopt;
    std::string zone = {};
    bool away = false;

    // The announced address first, because the caller may be outside the nodes' network.
    std::vector<client::Endpoint> endpoints() const;
  };
  struct Move {
    std::string keyspace;
    std::string phase;
    std::int64_t done = 0;
    std::int64_t total = 0;
    std::string waiting_for;
    // Of a placed ordered keyspace.
    std::int64_t done_bytes = 0;
    std::int64_t total_bytes = 0;
    std::string obstacle = {};

    // Those three as text that starts with a comma, or is empty.
    std::string details() const;
  };
  struct RunningSplit {
    std::string keyspace;
    std::string phase;
    std::int64_t partitions = 0;  // after the switch
    std::int64_t replicas = 0;
    std::int64_t ready_replicas = 0;
  };

  NodeId node;  // that answered
  Formation formation;
  bool settled = false;
  NodeId next_id;
  std::vector<Row> members;
  std::vector<Move> moves;
  std::int64_t version = 0;               // of the member list
  std::vector<std::string> healing = {};  // notes for the operator
  std::vector<RunningSplit> splits = {};

  const Row* find(NodeId id) const;
  bool has_zones() const;
};

MemberTable parse_member_table(const wire::Reply& reply);

class Admin {
 public:
  explicit Admin(client::Options options) : client_(std::move(options)) {}
  explicit Admin(const client::Endpoint& endpoint) : Admin(client::Options{{endpoint}}) {}

  // An error reply is an error. kBusy: it may succeed later; kRefused: the node replied
  // REFUSED; kIo: no node answered. Every command of this class may be sent twice.
  Result<wire::Reply> call(const std::vector<std::string>& args);
  Result<MemberTable> members();
  // Also says on standard error what it waits for. It goes on with other members if this node
  // stops. `node`: first it waits until that one is active, or with `gone` until it is not listed.
  // The latter fails if the removal is cancelled.
  Result<MemberTable> wait_until_settled(NodeId node = {}, bool gone = false);
  // After a wait. Fails unless every split that members() has listed has switched.
  Result<void> check_splits();
  // Asks on standard input before it forces the removal of a node that is down, unless `force`.
  Result<void> remove(NodeId node, bool force, bool ignore_zones);
  const client::Endpoint& endpoint() const { return client_.endpoint(); }

 private:
  client::Client client_;
  std::map<std::string, std::int64_t> seen_splits_;  // the planned partitions, by keyspace
};

// Prints the question, and returns whether the answer on standard input is "yes".
bool confirm(const std::string& question);
// kBadInput for kConfig, else kFailed.
int report(const Error& error);

}  // namespace kvorum::app
