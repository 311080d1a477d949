// Three applications with a keyspace each, whose limits change under faults: a cache that evicts,
// a session store that refuses writes at its limit, and a queue without a limit. With
// `key_limit_kb`, one or two of them have keys that are long enough to fill a node.
//
// Only the cache may lose keys, and only those that its policy allows. -OOM names a limit that
// applies to the keyspace, has no effect, and never answers a read, a deletion or the retry of an
// executed KV.ONCE command. tenant_drill.h checks exactly when each limit applies.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "sim/drills/tenant_drill.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

inline constexpr const char* kCacheTenant = "cache";  // the only one with several partitions
inline constexpr const char* kSessionTenant = "logins";
inline constexpr const char* kQueueTenant = "queue";

class TenantLoad final : public Load {
 public:
  explicit TenantLoad(World& world) : Load(world, "tenants") {}

  // Creates the keyspaces. This runs the simulation.
  void prepare() override;
  void start() override;
  bool idle() const override;
  // The clients read all their keys. They delete the long ones, because a full node accepts no
  // replica, so that a membership change could not finish.
  void on_faults_end() override { stop(); }
  void check() override;
  void drill() override { counts_.merge(run_tenant_drill(caller_)); }

 private:
  struct Tenant {
    std::string name;
    std::size_t key_padding = 0;
    std::vector<HistoryRecord> history = {};
  };
  struct Client {
    Tenant& tenant;
    std::uint64_t next_final_key = 0;
    std::string once_id;
    bool opened = false;
    std::uint64_t sequence = 0;
    Caller::Args executed = {};  // the last KV.ONCE command that was acknowledged
  };

  Caller::Args with_limit(Caller::Args command, const Tenant& tenant);
  void alter_limit();
  static bool has_read_all(const Client& client);
  void act(Client& client);
  void act_later(Client& client);
  void write(Client& client, std::uint64_t number);
  void open_or_retry(Client& client);
  void read_last_keys(Client& client);
  // `op` is kGet or kDelete.
  void access(Tenant& tenant, HistoryOp op, std::uint64_t number, const Caller::Done& done);
  void check_reply(const Tenant& tenant, const wire::Reply& reply);
  bool may_evict(const Tenant& tenant, ByteView key) const;

  bool evicts_only_volatile_ = random_.chance(1, 2);
  std::deque<Tenant> tenants_;
  ClientLoop<Client> clients_{
      caller_, [this](const Client& client) { return stopping_ && has_read_all(client); },
      [this](Client& client) { act(client); }};
};

}  // namespace kvorum::sim
