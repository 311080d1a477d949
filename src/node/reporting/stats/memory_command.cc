#include "node/reporting/stats/memory_command.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/ascii.h"

namespace kvorum::node {
namespace {

void reply_memory_stats(const MemoryFigures& figures, ReplyWriter& reply) {
  const std::pair<ByteView, std::uint64_t> stats[] = {
      {"peak.allocated", figures.peak_resident},
      {"total.allocated", figures.resident},
      {"clients.normal", figures.clients},
      {"overhead.total", figures.resident - std::min(figures.resident, figures.dataset)},
      {"keys.count", figures.keys},
      {"keys.bytes-per-key", figures.keys == 0 ? 0 : figures.logical / figures.keys},
      {"dataset.bytes", figures.dataset},
  };
  reply.map(std::size(stats));
  for (const auto& [name, value] : stats) {
    reply.bulk(name);
    reply.integer(static_cast<std::int64_t>(value));
  }
}

std::string memory_diagnosis(const MemoryFigures& figures) {
  std::string text;
  if (figures.is_above_budget) {
    text += "This node is above its memory budget. Raise the budget, or delete keys.\n";
  }
  if (figures.is_at_maxmemory) {
    text += "The data has reached maxmemory, so keys are evicted or writes are refused.\n";
  }
  return text.empty() ? "This node is within its memory budget and maxmemory.\n" : text;
}

}  // namespace

void reply_memory_report(ByteView subcommand, const MemoryFigures& figures, ReplyWriter& reply) {
  if (same_word(subcommand, "STATS")) {
    reply_memory_stats(figures, reply);
  } else if (same_word(subcommand, "DOCTOR")) {
    reply.bulk(memory_diagnosis(figures));
  } else {
    reply.status("OK");  // PURGE does nothing, as in a Redis without jemalloc
  }
}

}  // namespace kvorum::node
