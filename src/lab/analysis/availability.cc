#include "lab/analysis/availability.h"

#include <algorithm>
#include <map>

#include "lab/analysis/tally.h"

namespace kvorum::lab {
namespace {

constexpr Duration kMinStall = 100ms;
// A forwarded write takes four hops, and may queue behind a round trip.
constexpr std::int64_t kHopsPerRequest = 6;

}  // namespace

std::vector<ClientWait> client_waits(const RunRecord& record) {
  std::vector<ClientWait> waits;
  std::map<std::uint32_t, std::size_t> unanswered;  // by client: its entry in `waits`
  for (const auto& request : record.history) {
    if (request.final) {
      continue;
    }
    const auto [entry, is_new] = unanswered.try_emplace(request.client, waits.size());
    if (is_new) {
      waits.push_back({request.client, request.start_ns});
    }
    auto& wait = waits[entry->second];
    wait.to_ns = std::max(request.start_ns, request.end_ns);
    if (is_served(request)) {
      wait.is_answered = true;
      unanswered.erase(entry);
    } else {
      wait.has_failures = true;
    }
  }
  return waits;
}

Duration stall_threshold(const Scenario& scenario) {
  Duration longest{};
  for (const auto& link : scenario.delays) {
    longest = std::max(longest, link.delay.most);
  }
  return kMinStall + kHopsPerRequest * longest;
}

std::vector<AvailabilitySlice> availability(const RunRecord& record, std::size_t count) {
  const auto waits = client_waits(record);
  std::map<std::uint32_t, std::int64_t> finished_ns;
  for (const auto& wait : waits) {
    finished_ns[wait.client] = wait.to_ns;
  }
  std::vector<AvailabilitySlice> slices(count);
  const auto slice_ns =
      static_cast<double>(std::max<std::int64_t>(record.took_ns, 1)) / static_cast<double>(count);
  const auto add = [&](double AvailabilitySlice::* share, std::int64_t from_ns,
                       std::int64_t to_ns) {
    const auto from = static_cast<double>(from_ns) / slice_ns;
    const auto to = static_cast<double>(to_ns) / slice_ns;
    for (auto i = static_cast<std::size_t>(from); i < count && static_cast<double>(i) < to; ++i) {
      const auto begin = static_cast<double>(i);
      slices[i].*share += (std::min(to, begin + 1) - std::max(from, begin)) /
                          static_cast<double>(finished_ns.size());
    }
  };
  for (const auto& [client, end_ns] : finished_ns) {
    add(&AvailabilitySlice::served, 0, end_ns);
  }
  const auto threshold = stall_threshold(record.scenario);
  for (const auto& wait : waits) {
    if (wait.has_failures) {
      add(&AvailabilitySlice::failing, wait.from_ns, wait.to_ns);
    } else if (Duration(wait.to_ns - wait.from_ns) > threshold) {
      add(&AvailabilitySlice::stalled, wait.from_ns, wait.to_ns);
    }
  }
  for (auto& slice : slices) {
    slice.served = std::max(slice.served - slice.stalled - slice.failing, 0.0);
  }
  return slices;
}

}  // namespace kvorum::lab
