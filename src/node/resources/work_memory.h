// The memory of work in progress, across all keyspaces. Reads from disk, long replies and scripts
// wait for it in the order of their arrival, and the oldest proceeds at any size. So that one
// database cannot stop the others, these pass the queue:
//  - small items, up to a quarter of the limit together;
//  - items of other databases than the oldest one's, up to half of the limit together;
//  - the oldest read from disk, because it is brief and unrelated requests share it;
//  - the oldest long read, if the scripts ahead of it leave room. They may run for minutes.
// What frees memory, such as a checkpoint, is counted and never waits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "node/resources/memory_plan.h"

namespace kvorum::node {

class WorkMemory {
 public:
  enum class Kind : std::uint8_t { kFetch, kRead, kScript };
  // Returns the first partition of the same keyspace.
  using DatabaseOf = std::function<PartitionId(PartitionId)>;

  class Item {
   public:
    // `wake` is called when a denied admit() is worth repeating.
    Item(WorkMemory& memory, PartitionId partition, Kind kind, std::function<void()> wake = {})
        : memory_(memory), wake_(std::move(wake)), partition_(partition), kind_(kind) {}
    ~Item() { release(); }
    Item(const Item&) = delete;
    Item& operator=(const Item&) = delete;

    // Whether it may hold this much in all. If not, it keeps its place until release().
    bool admit(std::size_t bytes);
    // Takes the bytes without waiting.
    void force(std::size_t bytes);
    void release() {
      if (is_queued_) {
        leave();
      }
    }
    bool waits() const { return waits_; }

   private:
    friend class WorkMemory;

    bool is_oldest_fetch() const;
    bool fits_in_order(std::size_t bytes) const;
    bool fits_among_small(std::size_t bytes) const;
    bool fits_beside_oldest(std::size_t bytes);
    bool fits_beside_scripts(std::size_t bytes) const;
    PartitionId database();
    void leave();

    WorkMemory& memory_;
    std::function<void()> wake_;
    PartitionId partition_;
    std::optional<PartitionId> database_;  // looked up only when memory is short
    std::size_t bytes_ = 0;
    Kind kind_;
    bool is_queued_ = false;
    bool waits_ = false;
  };

  explicit WorkMemory(std::size_t limit) : limit_(limit) {}
  // The items of requests may be destroyed later.
  ~WorkMemory();
  WorkMemory(const WorkMemory&) = delete;
  WorkMemory& operator=(const WorkMemory&) = delete;

  void set_databases(DatabaseOf database_of) { database_of_ = std::move(database_of); }
  void set_command_limit(std::size_t bytes) { command_limit_ = bytes; }
  // What is held by work that has no Item.
  void set_reserved(std::size_t bytes) { reserved_ = bytes; }
  // Other nodes' writes that the leaders on this node have yet to propose.
  SharedTotal& forwarded() { return forwarded_; }
  // Replies that wait until their commands are applied.
  SharedTotal& replies() { return replies_; }

  std::size_t used() const { return admitted_ + reserved_ + forwarded_.bytes() + replies_.bytes(); }
  bool is_idle() const { return queue_.empty(); }
  // What the windows of all transfers may hold. They yield to the items, but never stop.
  std::size_t transfer_limit() const;

  // When a long read last made progress. Those that wait for their turn do not time out meanwhile.
  Instant progressed_at() const { return progressed_at_; }
  void note_progress(Instant now) { progressed_at_ = now; }

 private:
  const std::size_t limit_;
  std::size_t command_limit_ = 0;
  std::size_t admitted_ = 0;
  std::size_t reserved_ = 0;
  SharedTotal forwarded_;
  SharedTotal replies_;
  Instant progressed_at_;
  DatabaseOf database_of_ = std::identity();
  std::vector<Item*> queue_;  // oldest first
};

}  // namespace kvorum::node
