// Builds a history from the batches that an auditor polls from the nodes.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "check/positions/history.h"
#include "model/audit_record.h"

namespace kvorum::check::positions {

// Collects one recording. Each KV.AUDIT START needs a new collector, so also each reconnect.
// All times are those of the auditor's one clock, since the start of the audit. Take `sent` before
// sending and `received` after receiving: a wider interval is always safe.
class Collector {
 public:
  // `started`: when KV.AUDIT START was sent.
  Collector(History& history, Duration started) : history_(&history), started_(started) {}

  // Adds the reply to a KV.AUDIT READ, and its counts to the history's coverage. Batches may be
  // missing. One that cannot continue this recording is an error, and adds nothing.
  Result<void> add(const AuditBatch& batch, Duration sent, Duration received);

 private:
  struct Poll {
    std::uint64_t number = 0;
    Duration sent = {};
    Duration round_trip = {};
    Duration clock_offset = {};  // the auditor's clock minus the node's, roughly
  };

  Result<void> validate(const AuditBatch& batch) const;
  Duration sent_no_later_than(std::uint64_t poll) const;
  Duration clock_offset() const;
  void add_request(const AuditRequest& record, Duration received, Duration offset);
  void add_counts(const AuditBatch& batch);

  History* history_;
  Duration started_;
  std::optional<std::uint32_t> recording_;
  std::deque<Poll> polls_;
  AuditCounts counts_;
  std::optional<std::uint64_t> last_began_;  // the records of one request are adjacent
};

}  // namespace kvorum::check::positions
