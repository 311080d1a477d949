// Writers that create each key once, in several partitions and keyspaces. The keys that a backup or
// a cluster has therefore show exactly which writes it has. Entries are in ordered keyspaces, and
// notes are on all replicas of a leaderless one.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {

class Ledger final : public Load {
 public:
  struct Contents {
    std::set<std::string> entries;
    std::set<std::string> notes;
  };

  explicit Ledger(World& world) : Load(world, "ledger") {}

  void start() override;
  // The next writes follow each other without a pause.
  void hurry();
  // Of all writes that have begun.
  std::vector<std::string> entry_keys() const;

  Contents read(Caller& caller, NodeId node) const;
  // Checks the entries of a copy that was taken between these times.
  void check_entries(const std::set<std::string>& found, Instant start, Instant end,
                     const Loss& loss, const std::string& copy) const;
  // The notes that were acknowledged before that time.
  std::set<std::string> notes_before(Instant time) const;

 private:
  static constexpr std::size_t kMaxEntries = 1500;
  struct Client {};

  void write(Client& client);
  std::set<std::string> read_placed(Caller& caller, NodeId node) const;

  ClientLoop<Client> clients_{
      caller_, [this](const Client&) { return stopping_ || entries_.size() >= kMaxEntries; },
      [this](Client& client) { write(client); }};
  std::vector<HistoryRecord> entries_;
  std::vector<HistoryRecord> notes_;
  std::map<std::string, PartitionId> in_main_;
  int hurried_ = 0;
};

}  // namespace kvorum::sim
