// Clients that pipeline commands across the partitions of a keyspace with scope=partition.
//
// Each partition has two keys that are written and read together, and must never differ. Their
// history goes to the checker, with a session for each connection and partition. Every MSET also
// creates a marker in each of its partitions, so the final keys show which parts were executed: all
// after a success, and none after a definite error. Without the option, the commands get
// -CROSSSLOT.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/engine/load.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {

class ScopeLoad final : public Load {
 public:
  explicit ScopeLoad(World& world) : Load(world, "scope clients") {}

  void start() override;
  void on_faults_end() override { stop(); }
  std::string unfinished() const override;
  void check() override;
  void report(Outcome& outcome) override;

 private:
  enum class Kind : std::uint8_t { kSet, kTransaction, kDelete, kGet, kCount, kSize };

  struct Operation {
    Kind kind = Kind::kSet;
    std::uint64_t id = 0;
    std::vector<std::uint32_t> parts;  // ordinals of partitions
    bool has_receipt = false;
    Instant start;
    std::int64_t min_keys = 0;  // in the keyspace, from `start` on

    bool sets() const { return kind <= Kind::kTransaction; }
  };
  struct Client {
    NodeId node;
    std::uint64_t conn = 0;
    std::uint32_t first_session = 0;
    std::uint64_t unanswered = 0;
  };

  bool is_finished() const;
  void step(Client& client);
  void pause(Client& client);
  void connect(Client& client);
  Operation generate();
  // Also the value of the partition's two keys.
  std::string marker(const Operation& operation, std::uint32_t part) const;
  std::vector<Caller::Args> commands_of(const Operation& operation) const;
  void send_pipeline(Client& client);
  void on_reply(Client& client, const Operation& operation, const wire::Reply& reply);
  bool fits(const Operation& operation, const wire::Reply& result) const;
  void record(const Client& client, const Operation& operation, const wire::Reply& result);
  std::vector<HistoryRecord> history() const;
  void check_markers(const Target& target);
  void expect_cross_slot(std::vector<Caller::Args> commands);

  const Loss& loss_ = world_.loss();
  std::vector<std::string> tags_ = cluster_list_keys(kScopedPartitions);  // by partition
  ClientLoop<Client> clients_{caller_, [this](const Client&) { return is_finished(); },
                              [this](Client& client) { step(client); }};
  std::vector<HistoryRecord> history_;
  std::uint64_t next_id_ = 1;
  std::uint32_t next_session_ = 3'000'000;
  std::int64_t acknowledged_markers_ = 0;
};

}  // namespace kvorum::sim
