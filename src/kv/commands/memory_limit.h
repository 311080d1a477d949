// Refuses a command before it takes more memory than Command::memory_limit_kb allows.
//
// Replicas must agree, so a verdict depends only on that limit and on logical sizes, never on what
// is cold or where chunks begin. The formulas are part of the log format.
#pragma once

#include <cstddef>

#include "kv/base/memory_observer.h"
#include "kv/commands/scripts.h"
#include "kv/storage/table.h"
#include "model/command.h"
#include "model/reply.h"

namespace kvorum::kv {

// Per element, in addition to its bytes: in a reply, and in the tables that sort or combine it.
inline constexpr std::size_t kReplyElementBytes = 16;
inline constexpr std::size_t kWorkElementBytes = 96;

struct MemoryNeed {
  std::size_t input = 0;    // data that it reads, which may have to be fetched from disk
  std::size_t working = 0;  // freed when the command ends
  std::size_t output = 0;   // its reply, or what it stores beyond its arguments
};

// The part that follows from the sizes of the keys; reads no value (memory_estimate.cc).
MemoryNeed estimate_memory(const Command& command, const Table& table, std::size_t limit);
bool exceeds_estimate(const Command& command, const Table& table);
// Whether it would now be refused for that estimate, or a transaction with kCheckedOnce for its
// size. Its cold values are then not fetched.
bool is_oversized(const Command& command, const Table& table);
// The same, for the command or one inside it.
bool holds_oversized(const Command& command, const Table& table);

// Exists while a command with a limit runs, or one inside a transaction that has a limit.
class MemoryScope {
 public:
  static bool applies(const Command& command, const Table& table) {
    return command.memory_limit_kb != 0 || table.memory_scope() != nullptr;
  }

  MemoryScope(const Command& command, const Table& table, ReplyWriter& reply);
  ~MemoryScope();
  MemoryScope(const MemoryScope&) = delete;
  MemoryScope& operator=(const MemoryScope&) = delete;

  // Checks the estimate. If it returns false, the command has been answered and must not run.
  bool admit(Scripts& scripts);
  bool reserve(const MemoryNeed& need);
  // Tells the reply's writer about a large output. reserve() includes it.
  void expect_output(std::size_t bytes);
  // Whether this upper limit of a need makes it unnecessary to compute the exact one.
  bool ignores(const MemoryNeed& at_most) const;
  // Whether the command counts its reply at the real size. Entries before cluster version 7 only
  // use the formulas, which miss some parts of some replies.
  bool is_exact() const { return exact_; }
  bool has_refused() const { return refused_; }

 private:
  bool in_transaction() const { return outer_ != nullptr && is_transaction(outer_->command_.op); }
  bool admit_transaction();
  bool refuse();
  bool fits(const MemoryNeed& need) const;
  // Reports the need to the table's observer, and returns whether that accepts it.
  bool report(const MemoryNeed& need) const;

  const Command& command_;
  const Table& table_;
  ReplyWriter& reply_;
  MemoryScope* outer_;
  std::size_t limit_;
  bool exact_;
  bool names_setting_;
  bool is_checked_once_;  // a transaction with kCheckedOnce, or one of its commands
  bool refused_ = false;
  MemoryNeed need_;
  // Of a transaction's finished commands. Reads may differ between replicas (SCAN, geospatial
  // searches), so their output never counts against a write.
  std::size_t write_output_ = 0;
  std::size_t read_output_ = 0;
};

// Raises each part of the running command's need to at least this. Call it before the first change
// and the first part of the reply. If it returns false, the command has been answered.
inline bool reserve_memory(const Table& table, const MemoryNeed& need) {
  return table.memory_scope() == nullptr || table.memory_scope()->reserve(need);
}

inline bool counts_exact_size(const Table& table) {
  return table.memory_scope() != nullptr && table.memory_scope()->is_exact();
}

// Like reserve_memory() for a range of elements, without fetching them. They are only read, are
// also written to the reply one by one, or are collected first.
enum class RangeUse : std::uint8_t { kScan, kReply, kCollect };
bool reserve_range(const Table& table, const Elements& elements, Span range, RangeUse use);

}  // namespace kvorum::kv
