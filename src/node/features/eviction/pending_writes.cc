#include "node/features/eviction/pending_writes.h"

#include <algorithm>
#include <array>
#include <boost/container/flat_map.hpp>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "base/ascii.h"
#include "base/check.h"
#include "base/checksum.h"
#include "commands/arguments.h"
#include "kv/commands/memory_limit.h"
#include "model/calls.h"
#include "model/keys.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// Keys share these by their hash. A collision can only raise an estimate.
constexpr std::size_t kGrowthBuckets = 4096;
// For the key's own overhead, and for a length, score or stream ID beside each argument.
constexpr std::uint64_t kNewKeyBytes = 48;
constexpr std::uint64_t kNewElementBytes = 16;
constexpr std::uint64_t kDenseHyperLogLogBytes = 12'304;
constexpr std::uint64_t kMaxPayloadExpansion = 100;  // LZF reaches 88
constexpr std::uint64_t kSetToSortedSetExpansion = 5;
// The size of a result that only an evaluation can know, and the limit of its effects.
constexpr std::uint64_t kEvaluatedBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kMaxEstimateBytes = std::uint64_t{1} << 40;  // keeps sums from overflowing

}  // namespace

struct PendingWrites::Tables {
  // What the writes in flight do to the keys of a bucket, which a later write may copy.
  struct Growth {
    std::uint64_t bytes = 0;
    std::uint32_t scripts = 0;
  };

  std::array<Growth, kGrowthBuckets> buckets = {};
  kv::Table no_keys{kv::Options().chunk_bytes};  // stands in for a locked partition
};

struct PendingWrites::Totals {
  std::uint64_t bytes = 0;
  boost::container::flat_map<PartitionId, std::uint64_t> finished;  // still part of `bytes`
  std::shared_ptr<Tables> tables;
};

class PendingWrites::Write {
 public:
  Write(std::shared_ptr<Totals> totals, PartitionId partition)
      : totals_(std::move(totals)), partition_(partition) {}
  Write(const Write&) = delete;
  Write& operator=(const Write&) = delete;
  ~Write() {
    totals_->finished[partition_] += bytes_;
    for (const auto& [bucket, growth] : keys_) {
      bucket->bytes -= growth.bytes;
      bucket->scripts -= growth.scripts;
    }
  }

  void store(std::uint64_t bytes) {
    bytes = std::min(bytes, kMaxEstimateBytes);
    bytes_ += bytes;
    totals_->bytes += bytes;
  }

  void grow(ByteView key, Tables::Growth growth) {
    growth.bytes = std::min(growth.bytes, kMaxEstimateBytes);
    auto& bucket = bucket_of(key);
    bucket.bytes += growth.bytes;
    bucket.scripts += growth.scripts;
    keys_.emplace_back(&bucket, growth);
  }

  std::uint64_t growth_of(ByteView key) const {
    const auto& bucket = bucket_of(key);
    return bucket.bytes + (bucket.scripts > 0 ? kEvaluatedBytes : 0);
  }

 private:
  Tables::Growth& bucket_of(ByteView key) const {
    return totals_->tables->buckets.at(checksum(key) % kGrowthBuckets);
  }

  std::shared_ptr<Totals> totals_;
  PartitionId partition_;
  std::uint64_t bytes_ = 0;
  boost::container::small_vector<std::pair<Tables::Growth*, Tables::Growth>, 1> keys_;
};

class PendingWrites::Estimator {
 public:
  // `absent_bytes` is assumed for each key that the table does not have.
  Estimator(Write& write, const kv::Table& table, std::uint64_t absent_bytes)
      : write_(write), table_(table), absent_bytes_(absent_bytes) {}

  void add(const Command& command) {
    if (is_once(command.op)) {
      add(decoded(command.args[0]));
    } else if (is_transaction(command.op)) {
      each_command(command, [this](const Command& inner) { return add(inner), true; });
    } else if (is_script(command)) {
      // The leader checks each script against the size that the earlier ones have left.
      write_.store(argument_bytes(command));
      each_key(command, [this](ByteView key) { write_.grow(key, {.scripts = 1}); });
    } else {
      add_growth(command);
    }
  }

 private:
  static std::uint64_t argument_bytes(const Command& command) {
    return element_bytes({command.args.data(), command.args.size()});
  }

  void store(ByteView key, std::uint64_t bytes) {
    write_.store(kNewKeyBytes + key.size() + bytes);
    write_.grow(key, {bytes});
  }

  // The zeros between the end of a string and the offset of the write, or the new pages of a sparse
  // string.
  std::uint64_t padding(const Command& command) const {
    return kv::estimate_memory(command, table_, kv::kMinCommandValues * kMaxValueBytes).output;
  }

  // Once the writes in flight are applied.
  std::uint64_t size_of(ByteView key) const {
    const auto* const row = table_.find(key);
    const auto stored = row != nullptr ? table_.logical_bytes(*row) : absent_bytes_;
    return std::min(stored + write_.growth_of(key), kMaxEstimateBytes);
  }

  struct Sources {
    std::uint64_t total = 0;
    std::uint64_t largest = 0;
  };

  // The destination's own contents are counted already.
  Sources sources(const Command& command, ByteView destination) const {
    const bool adds_scores = cmd::spec_of(command).group == cmd::Group::kZset;
    Sources sizes;
    each_key(command, [&](ByteView key) {
      const auto* const row = adds_scores ? table_.find(key) : nullptr;
      const bool is_set = row != nullptr && row->type() == kv::Type::kSet;
      const auto bytes =
          key == destination ? 0 : size_of(key) * (is_set ? kSetToSortedSetExpansion : 1);
      sizes = {std::min(sizes.total + bytes, kMaxEstimateBytes), std::max(sizes.largest, bytes)};
    });
    return sizes;
  }

  void add_sort(const Command& command) {
    const auto& args = command.args;
    const bool reads_others =
        std::ranges::any_of(args, [](ByteView word) { return same_word(word, "GET"); });
    for (std::size_t i = 1; i + 1 < args.size(); ++i) {
      if (same_word(args[i], "STORE")) {
        store(args[i + 1], reads_others ? kEvaluatedBytes : size_of(args[0]));
      }
    }
  }

  void add_growth(const Command& command) {
    using cmd::Growth;
    const auto& args = command.args;
    switch (cmd::spec_of(command).behavior.growth) {
      case Growth::kNone:
        return;
      case Growth::kArguments:
        return args.empty() ? void() : store(args[0], argument_bytes(command));
      case Growth::kPairs:
        for (std::size_t i = cmd::is_call(command.op) ? 1 : 0; i + 1 < args.size(); i += 2) {
          store(args[i], args[i + 1].size());
        }
        return;
      case Growth::kPadded:
        return store(args[0], argument_bytes(command) + padding(command));
      case Growth::kCopy:
        return store(args[1], size_of(args[0]));
      case Growth::kMove:
        write_.store(kNewKeyBytes + args[1].size());
        return write_.grow(args[1], {size_of(args[0])});
      case Growth::kAllSources:
        return store(args[0], sources(command, args[0]).total);
      case Growth::kLargestSource:
        return store(args[0], sources(command, args[0]).largest);
      case Growth::kBitOp:
        return store(args[1], std::max(sources(command, args[1]).largest, padding(command)));
      case Growth::kSort:
        return add_sort(command);
      case Growth::kHyperLogLog:
        return store(args[0], kDenseHyperLogLogBytes);
      case Growth::kRestore:
        return store(args[0], kMaxPayloadExpansion * args[2].size());
    }
  }

  Write& write_;
  const kv::Table& table_;
  std::uint64_t absent_bytes_;
};

PendingWrites::PendingWrites() : PendingWrites(std::make_shared<Tables>()) {}

PendingWrites::PendingWrites(std::shared_ptr<Tables> tables) : totals_(std::make_shared<Totals>()) {
  totals_->tables = std::move(tables);
}

PendingWrites PendingWrites::sibling() const { return PendingWrites(totals_->tables); }

std::uint64_t PendingWrites::element_bytes(std::span<const ByteView> args) {
  std::uint64_t bytes = 0;
  for (const auto argument : args) {
    bytes += argument.size() + kNewElementBytes;
  }
  return bytes;
}

std::uint64_t PendingWrites::most_stored_by(std::span<const ByteView> args) {
  return kNewKeyBytes + element_bytes(args);
}

std::uint64_t PendingWrites::bytes() const { return totals_->bytes; }

std::shared_ptr<const void> PendingWrites::add(const Command& command, const Partition& partition,
                                               std::uint64_t partition_bytes) {
  auto write = std::make_shared<Write>(totals_, partition.id());
  if (partition.is_locked()) {
    Estimator(*write, totals_->tables->no_keys, partition_bytes + totals_->finished[partition.id()])
        .add(command);
  } else {
    Estimator(*write, partition.machine().table(), 0).add(command);
  }
  return write;
}

void PendingWrites::on_measured(const Partitions& partitions) {
  auto& finished = totals_->finished;
  for (auto at = finished.begin(); at != finished.end();) {
    if (const auto* partition = partitions.find(at->first);
        partition != nullptr && partition->is_locked()) {
      ++at;
    } else {
      CHECK_GE(totals_->bytes, at->second);
      totals_->bytes -= at->second;
      at = finished.erase(at);
    }
  }
}

}  // namespace kvorum::node
