// How a node divides its memory (docs/operating/limits.md). The limits for what it holds besides
// its data follow the memory budget, so that a small node stays small; a budget of 0 means none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace kvorum::node {

// The limits of the slow log, the ACL log and the advisor's tables.
inline constexpr std::size_t kSlowLogBytes = std::size_t{16} << 20;
inline constexpr std::size_t kAclLogBytes = std::size_t{2} << 20;
inline constexpr std::size_t kAdvisorBytes = std::size_t{1} << 20;

struct MemoryPlan {
  // Changed data of one partition that starts a checkpoint. On its way to disk it is copied into a
  // batch, a RocksDB write batch and a memtable.
  std::size_t checkpoint_bytes;
  // Checkpoints of all partitions that may wait for the disk before the next one is postponed.
  std::size_t writing_bytes;
  // Log entries of all partitions that no checkpoint covers. A restart loads them all.
  std::size_t replay_bytes;
  // Applied log entries of all partitions that stay in memory for lagging followers.
  std::size_t log_cache_bytes;
  // The store flushes a memtable at this size. While flushes lag, one grows to four times that.
  std::size_t memtable_bytes;
  int memtables;
  int deferred_tables;  // see store::RocksOptions
  // Log entries and leaderless journals on their way to disk (disk_queue.h).
  std::size_t unwritten_bytes;

  // The program, its threads, the store, the log cache, and the logs and tables above.
  constexpr std::size_t fixed_bytes() const {
    constexpr std::size_t kProgramBytes = std::size_t{48} << 20;
    // For the moments in which a large reply, a script and a checkpoint coincide.
    constexpr std::size_t kHeadroomBytes = std::size_t{48} << 20;
    return kProgramBytes + kHeadroomBytes +
           4 * memtable_bytes * static_cast<std::size_t>(memtables) + log_cache_bytes +
           kSlowLogBytes + kAclLogBytes + kAdvisorBytes;
  }
};

constexpr MemoryPlan plan_memory(std::size_t budget) {
  constexpr std::size_t kMiB = std::size_t{1} << 20;
  const auto all = budget == 0 ? SIZE_MAX : budget;
  return {.checkpoint_bytes = std::clamp(all / 32, 2 * kMiB, 32 * kMiB),
          .writing_bytes = std::clamp(all / 16, 4 * kMiB, 64 * kMiB),
          .replay_bytes = std::max(all / 8, 16 * kMiB),
          .log_cache_bytes = all / 8,
          .memtable_bytes = std::clamp(all / 64, 4 * kMiB, 16 * kMiB),
          .memtables = all < 2048 * kMiB ? 2 : 4,
          .deferred_tables = all < 2048 * kMiB ? 0 : 48,
          .unwritten_bytes = std::clamp(all / 16, 8 * kMiB, 64 * kMiB)};
}

// Of the large writes that a node admits at once (write_window.h). Its peers compute it too, from
// the limit for keys in its handshake. 0: none.
constexpr std::size_t write_window_limit(std::size_t key_limit) {
  return key_limit == 0 ? 0 : std::max<std::size_t>(key_limit / 8, 16 << 20);
}

// Limits of what leaderless keyspaces keep besides their records. Both count towards the budget.
constexpr std::size_t conflict_list_limit(std::size_t budget) {
  return std::clamp<std::size_t>(budget == 0 ? SIZE_MAX : budget / 16, 4 << 20, 64 << 20);
}
constexpr std::size_t hint_limit(std::size_t budget) {
  return std::clamp<std::size_t>(budget == 0 ? SIZE_MAX : budget / 4, 8 << 20, 96 << 20);
}
// Of each queue of published messages, and of the writes that other nodes have forwarded.
constexpr std::size_t backlog_limit(std::size_t budget) {
  return std::clamp<std::size_t>(budget == 0 ? SIZE_MAX : budget / 2, 32 << 20, 256 << 20);
}
// Of the LongReplies of all partitions. It is higher, because nobody sends a dropped one again.
constexpr std::size_t long_reply_limit(std::size_t budget) { return 2 * backlog_limit(budget); }
// Of one keyspace's stored KV.ONCE replies.
constexpr std::size_t once_reply_limit(std::size_t budget) {
  return budget == 0 ? SIZE_MAX : std::max<std::size_t>(budget / 4, 16 << 20);
}

// The default limits of a node. 0: none.
struct MemoryShares {
  std::size_t budget = 0;  // for keys and values
  std::size_t keys = 0;
  std::size_t clients = 0;
  std::size_t command = 0;
};
// `share` is the node's part of the machine, or 0 if that is unknown. A configured budget replaces
// the default one.
MemoryShares divide_memory(std::size_t share, std::optional<std::size_t> budget = std::nullopt);
// The size of the account for memory in transit: what the budget, the clients and the fixed part
// leave of the share. Without a budget it is unlimited.
std::size_t work_memory_limit(std::size_t share, std::size_t budget);

// A number of bytes to which several partitions contribute.
class SharedTotal {
 public:
  class Part {
   public:
    explicit Part(SharedTotal& total) : total_(total) {}
    ~Part() { set(0); }
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;

    void set(std::size_t bytes) {
      total_.bytes_ += bytes - bytes_;
      total_.parts_ += std::size_t{bytes > 0} - std::size_t{bytes_ > 0};
      bytes_ = bytes;
    }
    std::size_t bytes() const { return bytes_; }
    std::size_t total() const { return total_.bytes_; }
    // Whether the total has reached the limit, and this part is not below the average.
    bool should_shrink(std::size_t limit) const {
      return total() >= limit && bytes_ * total_.parts_ >= total();
    }

   private:
    SharedTotal& total_;
    std::size_t bytes_ = 0;
  };

  std::size_t bytes() const { return bytes_; }

 private:
  std::size_t bytes_ = 0;
  std::size_t parts_ = 0;  // that are not empty
};

}  // namespace kvorum::node
