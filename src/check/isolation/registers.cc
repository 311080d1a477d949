// A read of a register identifies the write that it saw if only one transaction wrote that value.
#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "check/isolation/key_reader.h"

namespace kvorum::check::isolation {
namespace {

Text value_read(const Operation& op) { return op.op == HistoryOp::kCas ? op.expect : op.value; }
Text value_left(const Operation& op) { return op.op == HistoryOp::kDelete ? kAbsent : op.value; }

// Only the first operation can see other transactions. The others see the operation before them.
bool check_internal(KeyReader& reader, Visit& visit) {
  auto previous = kNone;
  for (const auto& access : visit.accesses) {
    const auto& op = reader.op(access.operation);
    if (op.observes() && previous == kNone) {
      visit.read = access.operation;
    } else if (op.observes() && value_read(op) != value_left(reader.op(previous))) {
      return reader.report_internal(access.operation, previous);
    }
    previous = access.operation;
  }
  return true;
}

bool report_no_version(KeyReader& reader, std::uint32_t read) {
  const auto value = value_read(reader.op(read));
  for (const auto& visit : reader.visits) {
    for (const auto& access : visit.accesses) {
      const auto& write = reader.op(access.operation);
      if (write.may_write() && value_left(write) == value) {
        return reader.report_uncommitted(read, access.operation);
      }
    }
  }
  return reader.report_unwritten(read, reader.history.texts[value], false);
}

}  // namespace

bool read_register(KeyReader& reader) {
  std::multimap<Text, std::uint32_t> by_value = {{reader.history.initial_of(reader.key), 0}};
  for (std::uint32_t i = 1; i < reader.versions.size(); ++i) {
    by_value.emplace(value_left(reader.op(reader.versions[i].writer.operation)), i);
  }
  for (auto& visit : reader.visits) {
    if (!check_internal(reader, visit)) {
      return false;
    }
    if (visit.read == kNone) {
      continue;
    }
    const auto value = value_read(reader.op(visit.read));
    std::vector<std::uint32_t> sources;
    for (auto at = by_value.lower_bound(value);
         at != by_value.end() && at->first == value && sources.size() < 2; ++at) {
      if (at->second != visit.version) {
        sources.push_back(at->second);
      }
    }
    if (sources.empty()) {
      return report_no_version(reader, visit.read);
    }
    if (sources.size() == 1) {
      visit.seen = sources[0];
    } else if (reader.out.unsupported.empty()) {
      reader.give_up(fmt::format("{} has several possible sources", reader.described(visit.read)));
    }
  }
  return true;
}

}  // namespace kvorum::check::isolation
