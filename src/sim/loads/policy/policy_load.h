// Clients that leave their consistency level to the policies, which an administrator keeps
// changing. Each reply is checked against its receipt, and each receipt against the policies.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/policy/policy_admin.h"
#include "sim/loads/policy/policy_check.h"
#include "sim/loads/policy/policy_data.h"

namespace kvorum::sim {

class PolicyLoad final : public Load {
 public:
  explicit PolicyLoad(World& world) : Load(world, "policy clients") {}

  void start() override;
  void on_faults_end() override;
  // Nothing is checked during a recovery, because it is not yet known what it loses.
  void on_disaster() override { ++pauses_; }
  void on_recovered() override;
  // After the faults, every transition must end.
  void check_last() override;
  void check_restored(Caller& restored, const BackupFile& file) override;
  void report(Outcome& outcome) override;

 private:
  struct Client {
    std::uint64_t conn = 0;
    NodeId node;
    std::uint64_t pauses = 0;  // of the load, when it connected
    PolicyRequest defaults;    // the keyspace, the user and the connection's level
    std::uint64_t batches_left = 0;
    std::size_t unanswered = 0;
    // What the connection has seen.
    std::map<std::string, std::int64_t> counters;
    std::set<std::string> keys;
  };
  // Each part changes whenever a replica may lose writes in that way.
  struct Losses {
    std::uint64_t disks = 0;
    std::uint64_t power_failures = 0;
  };
  struct Written {
    QuorumWrite write;
    bool is_synced = false;
    Losses losses;  // when it was sent
  };

  void connect(Client& client);
  void reconnect(Client& client);
  void step(Client& client);
  void send_request(Client& client);
  Caller::Args draw_ordered(PolicyRequest& request);
  Caller::Args draw_leaderless(PolicyRequest& request);
  void on_reply(Client& client, PolicyRequest request, const Losses& before,
                const wire::Reply& reply);
  void check_level(const PolicyRequest& request, bool has_confirmed_changes);
  void check_counters(Client& client, const PolicyRequest& request, const wire::Reply& value);
  void on_written(const PolicyRequest& request, const Losses& before, const wire::Reply& receipt);
  void check_found(const Client& client, const PolicyRequest& request, const wire::Reply& receipt,
                   bool is_found);
  int count_of(const PolicyRequest& request, const wire::Reply& receipt) const;
  Losses losses() const;
  bool must_have_changes(NodeId node, bool leaderless) const;
  void fail(const char* invariant, const PolicyRequest& request, const std::string& what);

  PolicyAdmin admin_{caller_};
  ClientLoop<Client> clients_{
      caller_, [this](const Client& client) { return stopping_ && client.conn == 0; },
      [this](Client& client) { step(client); }};
  CounterHistory counters_;
  std::map<std::string, Written> written_;  // by key
  std::vector<std::string> written_keys_;   // in the order of their acknowledgement
  std::uint64_t next_key_ = 0;
  std::uint64_t pauses_ = 0;  // counts both the start and the end of one
};

}  // namespace kvorum::sim
