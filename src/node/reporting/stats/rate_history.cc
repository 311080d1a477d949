#include "node/reporting/stats/rate_history.h"

#include <string>
#include <utility>

namespace kvorum::node {

void RateHistory::add(Instant now, NodeId node, const status::NodeSummary& summary) {
  const auto compact = [](const status::RequestRate& rate) {
    return Rate{static_cast<float>(rate.per_sec.value),
                static_cast<std::uint32_t>(rate.p50_usec.value_or(0)),
                static_cast<std::uint32_t>(rate.p99_usec.value_or(0))};
  };
  samples_.push_back({now, node, compact(summary.read_rate), compact(summary.write_rate)});
  while (now - samples_.front().at > kSpan) {
    samples_.pop_front();
  }
}

std::vector<status::Record> RateHistory::records(Instant now) const {
  std::vector<status::Record> records;
  records.reserve(samples_.size());
  for (const auto& [at, node, reads, writes] : samples_) {
    status::Fields fields{
        {"node", node.value()},
        {"age_ms", (now - at) / 1ms},
        {"reads_per_sec", status::Decimal{static_cast<double>(reads.per_sec), 1}},
        {"writes_per_sec", status::Decimal{static_cast<double>(writes.per_sec), 1}}};
    if (reads.p50_usec > 0) {
      fields.emplace_back("read_p50_usec", reads.p50_usec);
      fields.emplace_back("read_p99_usec", reads.p99_usec);
    }
    if (writes.p50_usec > 0) {
      fields.emplace_back("write_p50_usec", writes.p50_usec);
      fields.emplace_back("write_p99_usec", writes.p99_usec);
    }
    records.push_back({status::kSampleRecord, std::to_string(records.size()), std::move(fields)});
  }
  return records;
}

}  // namespace kvorum::node
