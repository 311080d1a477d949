#include "health/info.h"

#include <fmt/format.h>

namespace kvorum::status {

void append_link_records(const NodeSummary& summary, std::vector<Record>& records) {
  for (const auto& link : summary.links) {
    records.push_back({kLinkRecord, fmt::format("{}_{}", link.from, link.to), fields_of(link)});
  }
  std::size_t number = 0;
  for (const auto& fault : summary.faults) {
    records.push_back({kFaultRecord, fmt::format("{}_{}", fault.node, number++), fields_of(fault)});
  }
}

}  // namespace kvorum::status
