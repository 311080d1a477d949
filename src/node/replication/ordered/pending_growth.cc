#include "node/replication/ordered/pending_growth.h"

#include <algorithm>

#include "base/checksum.h"
#include "kv/commands/opcodes.h"
#include "model/calls.h"
#include "model/keys.h"

namespace kvorum::node {
namespace {

// No command may be larger. It keeps a chain of unions from overflowing the sums.
constexpr std::size_t kMaxAdditionBytes = std::size_t{4} << 30;

ByteView stored_key_of(const Command& one) {
  const auto growth = cmd::spec_of(one).behavior.growth;
  if (growth == cmd::Growth::kSort) {  // without STORE, this is the source
    ByteView last;
    each_key(one, [&last](ByteView key) { last = key; });
    return last;
  }
  const bool is_first = growth == cmd::Growth::kAllSources || growth == cmd::Growth::kLargestSource;
  return one.args[is_first ? 0 : 1];
}

}  // namespace

std::size_t PendingGrowth::add_commands(const Command& write, const kv::Table* table) {
  std::erase_if(additions_, [this](const Addition& addition) {
    return outbox_.empty() || addition.seq <= outbox_.done();
  });
  std::size_t gained = 0;
  kv::any_command(write, [&](const Command& one) {
    if (is_once(one.op) || is_transaction(one.op)) {
      return false;
    }
    gained += !additions_.empty() && may_return_data(one) ? sum_for(one) : 0;
    stores_other_keys(one) ? add_stored_keys(one, table) : add_arguments(one);
    return false;
  });
  return gained;
}

void PendingGrowth::add_arguments(const Command& one) {
  std::size_t bytes = 0;
  for (const auto arg : one.args) {
    bytes += arg.size();
  }
  if (bytes < min_bytes_ || one.args.empty()) {
    return;
  }
  const auto growth = cmd::spec_of(one).behavior.growth;
  if (growth == cmd::Growth::kPairs) {
    for (std::size_t i = 1; i < one.args.size(); ++i) {
      record(one.args[i - 1], one.args[i].size());
    }
  } else if (growth != cmd::Growth::kNone) {
    record(one.args[0], bytes);
  }
}

void PendingGrowth::add_stored_keys(const Command& one, const kv::Table* table) {
  const auto stored = stored_key_of(one);
  std::size_t bytes = 0;
  each_key(one, [&](ByteView key) {
    if (key != stored) {
      const auto* const row = table != nullptr ? table->find(key) : nullptr;
      bytes += (row != nullptr ? table->value_bytes(*row) : 0) + sum_for(key);
    }
  });
  record(stored, bytes);
}

void PendingGrowth::record(ByteView key, std::size_t bytes) {
  if (bytes < min_bytes_) {
    return;
  }
  const auto& runs = outbox_.runs();
  const auto sealed = runs.empty() ? outbox_.done() : runs.back().last_seq();
  additions_.push_back(
      {checksum(key), std::min(bytes, kMaxAdditionBytes), sealed + outbox_.open_commands() + 1});
}

std::size_t PendingGrowth::sum_for(const Command& command) const {
  std::size_t bytes = 0;
  each_key(command, [&](ByteView key) { bytes += sum_for(key); });
  return bytes;
}

std::size_t PendingGrowth::sum_for(ByteView key) const {
  const auto hash = checksum(key);
  std::size_t bytes = 0;
  for (const auto& addition : additions_) {
    bytes += addition.key_hash == hash && addition.seq > outbox_.done() ? addition.bytes : 0;
  }
  return bytes;
}

}  // namespace kvorum::node
