// Keeps `maxmemory` near the size of the data, and uses a keyspace as a cache under it.
//
// A key may only vanish if the policy allows its eviction, -OOM has no effect, and the retry of an
// executed KV.ONCE command gets its first reply. At the end, the limit must hold.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "sim/engine/caller.h"
#include "sim/engine/load.h"
#include "sim/invariants/loss.h"

namespace kvorum::sim {

// Whether the run's policy may evict the keys of other clients.
bool evicts_any_key(const Options& options);
// A field of a reply to INFO; 0 if it is missing.
std::int64_t info_number(const wire::Reply& info, ByteView field);

class CacheLoad final : public Load {
 public:
  CacheLoad(Caller& caller, const Loss& loss);

  // After stop(), the limit is removed again and again, because an earlier change may commit late.
  void start() override;
  // A recovery may lose KV.ONCE clients and their replies.
  void forget_replies();
  // Without faults and other clients.
  void check_limit(NodeId node);
  void check() override;

  std::uint64_t evictions() const { return evictions_; }  // misses that only an eviction explains
  std::uint64_t refusals() const { return refusals_; }
  std::uint64_t retries() const { return retries_; }

 private:
  struct Client {
    std::size_t number = 0;
    std::uint64_t once_id = 0;
    bool opened = false;
    std::uint64_t sequence = 0;
    Caller::Args executed = {};  // the last KV.ONCE command that was acknowledged
    std::int64_t first_reply = 0;
  };

  bool is_placed() const { return caller_.cluster().options().placed != 0; }
  void move_limit();
  void act(Client& client);
  void use_key(Client& client);
  void use_once(Client& client);
  void finish(Client& client, const wire::Reply& reply);
  Caller::Args limit_command(std::int64_t bytes) const;

  Caller& caller_;
  const Loss& loss_;
  Prng random_;
  std::string policy_;
  std::deque<Client> clients_;
  std::vector<HistoryRecord> history_;
  std::uint64_t next_once_id_ = 1'000'000;
  std::uint64_t evictions_ = 0;
  std::uint64_t refusals_ = 0;
  std::uint64_t retries_ = 0;
  bool checking_ = false;
};

}  // namespace kvorum::sim
