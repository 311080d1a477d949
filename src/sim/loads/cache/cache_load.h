// Keeps `maxmemory` near the size of the data, and uses a keyspace as a cache under it.
//
// A key may only vanish if the policy allows its eviction, -OOM has no effect, and the retry of an
// executed KV.ONCE command gets its first reply. At the end, the limit must hold.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {

// Whether the run's policy may evict the keys of other clients.
bool evicts_any_key(const Options& options);
// A field of a reply to INFO; 0 if it is missing.
std::int64_t info_number(const wire::Reply& info, ByteView field);

class CacheLoad final : public Load {
 public:
  explicit CacheLoad(World& world) : Load(world, "cache") {}

  // After stop(), the limit is removed again and again, because an earlier change may commit late.
  void start() override;
  void on_faults_end() override { stop(); }
  void on_majority_lost() override;  // a recovery may lose KV.ONCE clients and their replies
  void check_last() override;

 private:
  struct Client {
    std::size_t number = 0;
    std::uint64_t once_id = 0;
    bool opened = false;
    std::uint64_t sequence = 0;
    Caller::Args executed = {};  // the last KV.ONCE command that was acknowledged
    std::int64_t first_reply = 0;
  };

  bool is_placed() const { return options_.placed != 0; }
  void check_limit(NodeId node);
  void move_limit();
  void act(Client& client);
  void use_key(Client& client);
  void use_once(Client& client);
  void finish(Client& client, const wire::Reply& reply);
  Caller::Args limit_command(std::int64_t bytes) const;

  const Loss& loss_ = world_.loss();
  std::string policy_;
  ClientLoop<Client> clients_{caller_, [this](const Client&) { return stopping_; },
                              [this](Client& client) { act(client); }};
  std::vector<HistoryRecord> history_;
  std::uint64_t next_once_id_ = 1'000'000;
  bool checking_ = false;
};

}  // namespace kvorum::sim
