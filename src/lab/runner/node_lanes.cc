#include "lab/runner/node_lanes.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "lab/runner/requests.h"
#include "lab/scenario/form.h"

namespace kvorum::lab {
namespace {

constexpr PartitionId kShownPartition{1};

std::optional<std::string> live_value(const trace::KeyState& state) {
  std::optional<std::string> joined;
  for (const auto& sibling : state.siblings) {
    if (sibling.value) {
      joined = joined ? *joined + " | " + *sibling.value : *sibling.value;
    }
  }
  return joined;
}

std::vector<Holding> holdings_of(const RunTrace& trace) {
  std::vector<Holding> holdings;
  std::map<std::pair<NodeId, std::string>, std::optional<std::string>> held;
  for (const auto& entry : trace.entries) {
    const auto& event = entry.event;
    if (event.kind == trace::Kind::kValue) {
      const auto& key = event.states.at(0).key;
      const auto value = live_value(event.states.at(0));
      if (std::exchange(held[{event.node, key}], value) != value) {
        holdings.push_back({event.node, key, value, event.at_ns});
      }
    }
  }
  for (const auto& [where, value] : held) {
    if (value && trace.state_end_ns) {
      holdings.push_back({where.first, where.second, std::nullopt, *trace.state_end_ns});
    }
  }
  std::ranges::stable_sort(holdings, {}, &Holding::node);
  return holdings;
}

// A node that is killed records no change of role.
void end_at_exit(const RunRecord& record, Leading& leading) {
  for (const auto& event : record.events) {
    if ((event.verb == FaultVerb::kKill || event.verb == FaultVerb::kStop) &&
        event.node == leading.node && event.at_ns >= leading.from_ns) {
      leading.to_ns = std::min(leading.to_ns, event.at_ns);
    }
  }
}

std::vector<Leading> leadings_of(const RunRecord& record) {
  const auto end_ns = std::min(record.took_ns, record.trace->state_end_ns.value_or(record.took_ns));
  std::vector<Leading> leadings;
  std::map<NodeId, std::size_t> open;
  for (const auto& entry : record.trace->entries) {
    const auto& event = entry.event;
    if (event.kind != trace::Kind::kRole || event.partition != kShownPartition ||
        event.at_ns > end_ns) {
      continue;
    }
    if (const auto earlier = open.extract(event.node)) {
      leadings[earlier.mapped()].to_ns = event.at_ns;
    }
    if (event.name == "leader") {
      open[event.node] = leadings.size();
      leadings.push_back({event.node, event.term, event.at_ns, end_ns});
    }
  }
  for (auto& leading : leadings) {
    end_at_exit(record, leading);
  }
  std::ranges::stable_sort(leadings, {}, &Leading::node);
  return leadings;
}

}  // namespace

void add_trace(std::vector<trace::Event> events, RunRecord& record) {
  if (!fits_picture(keys_of(record.scenario))) {
    std::erase_if(events, [](const auto& event) { return event.kind == trace::Kind::kValue; });
  }
  record.trace = merge_trace(std::move(events), record.origin.count());
  if (const auto formation = form(record.scenario)) {
    record.trace->partitions = formation->main.partitions;
  }
  record.holdings = holdings_of(*record.trace);
  record.leadings = leadings_of(record);
}

}  // namespace kvorum::lab
