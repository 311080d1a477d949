#include "node/features/forwarding/division.h"

#include <algorithm>
#include <numeric>

#include "base/checksum.h"
#include "base/mutant.h"
#include "commands/arguments.h"
#include "kv/base/kept_reply.h"
#include "model/keys.h"
#include "model/range_command.h"
#include "node/base/session/combined_reply.h"
#include "node/base/session/range_read.h"
#include "node/base/session/transaction.h"

namespace kvorum::node {
namespace {

std::size_t key_stride(Op op) { return cmd::spec_of(op).partitioning.key_stride; }

bool keeps_key_order(Op op) {
  return cmd::spec_of(op).partitioning.combine == cmd::Combine::kInKeyOrder;
}

bool fits_one_part(const Keyspace& keyspace, const Command& command) {
  const auto slot = slot_of_any_key(command);
  if (!slot) {
    return command.op == Op::kSay || command.op == Op::kRefuse;
  }
  bool fits = true;
  each_key(command, [&, first = keyspace.partition_of(*slot)](ByteView key) {
    fits = fits && keyspace.partition_of(slot_of(key)) == first;
  });
  return fits;
}

// Positions each reader at the first element of its reply.
std::vector<Reader> open_arrays(std::span<const ByteView> replies) {
  std::vector<Reader> readers(replies.begin(), replies.end());
  std::ranges::for_each(readers, kv::take_recorded_array);
  return readers;
}

}  // namespace

bool is_divisible(const Keyspace& keyspace, const Command& command) {
  if (!is_transaction(command.op)) {
    return key_stride(command.op) != 0;
  }
  if (keyspace.atomic_transactions && !KVORUM_MUTANT(kDividedTransaction)) {
    return false;
  }
  const bool watches = !command.args[0].empty();
  return !watches && each_command(command, [&](const Command& inner) {
    return key_stride(inner.op) != 0 || fits_one_part(keyspace, inner);
  });
}

std::vector<Division::Part> Division::divide_keys(const Keyspace& keyspace,
                                                  const Command& command) {
  std::vector<Part> parts{{keyspace.partition_of(slot_of_any_key(command).value_or(Slot())), {}}};
  numbers_[parts.front().partition] = 0;
  is_transaction_ = is_transaction(command.op);
  if (!is_transaction_) {
    add_step(keyspace, command, parts);
    return parts;
  }
  each_command(command,
               [&](const Command& inner) { return add_step(keyspace, inner, parts), true; });
  std::vector<std::int64_t> counts(parts.size());
  for (const auto& step : steps_) {
    for (const auto number : step.parts) {
      ++counts[number];
    }
  }
  for (std::size_t i = 0; i < parts.size(); ++i) {
    auto transaction = command;
    transaction.number = counts[i];
    transaction.args[1] = parts[i].command;
    parts[i].command = encoded(transaction);
  }
  return parts;
}

void Division::add_step(const Keyspace& keyspace, const Command& command,
                        std::vector<Part>& parts) {
  const auto part_of = [&](Slot slot) {
    const auto [entry, is_new] =
        numbers_.try_emplace(keyspace.partition_of(slot), static_cast<PartNumber>(parts.size()));
    if (is_new) {
      parts.push_back({entry->first, {}});
    }
    return entry->second;
  };
  auto& step = steps_.emplace_back(Step{command.op});
  const auto stride = key_stride(command.op);
  if (stride == 0) {
    const auto slot = slot_of_any_key(command);
    step.parts = {slot ? part_of(*slot) : 0};
    return encode(command, parts[step.parts.front()].command);
  }
  auto bare = command;
  bare.args.clear();
  std::map<PartNumber, Command> pieces;
  for (std::size_t i = 0; i < command.args.size(); i += stride) {
    const auto number = part_of(slot_of(command.args[i]));
    std::copy_n(&command.args[i], stride,
                std::back_inserter(pieces.try_emplace(number, bare).first->second.args));
    if (keeps_key_order(command.op)) {
      step.owners.push_back(number);
    }
  }
  for (const auto& [number, piece] : pieces) {
    step.parts.push_back(number);
    encode(piece, parts[number].command);
  }
}

std::vector<Division::Part> Division::repeat(std::span<const PartitionId> partitions,
                                             const Command& command) {
  draw_ = static_cast<std::uint64_t>(command.number) >> 32;
  auto piece = command;
  piece.number = command.op == Op::kFlush ? 0 : command.number;  // FLUSHALL becomes FLUSHDB
  if (cmd::spec_of(command).partitioning.combine == cmd::Combine::kPages) {
    range_ = encoded(command);
  }
  const auto sent = encoded(piece);
  auto& step = steps_.emplace_back(Step{command.op});
  std::vector<Part> parts;
  for (const auto id : only_.empty() ? partitions : std::span<const PartitionId>(only_)) {
    step.parts.push_back(static_cast<PartNumber>(parts.size()));
    parts.push_back({id, sent});
  }
  return parts;
}

std::optional<Bytes> Division::merge(std::span<const ByteView> replies) const {
  Bytes out;
  if (!range_.empty()) {
    RangeRead read(decoded(range_), {});
    if (!std::ranges::all_of(replies, [&read](ByteView part) { return read.add_reply(part); })) {
      return std::nullopt;
    }
    kv::ReplyRecorder recorder(out);
    reply_page(read.page, recorder);
    return out;
  }
  out.reserve(std::transform_reduce(replies.begin(), replies.end(), std::size_t{0}, std::plus(),
                                    std::ranges::size));
  if (!is_transaction_) {
    return merge_step(steps_.front(), replies, out) ? std::optional(std::move(out)) : std::nullopt;
  }
  kv::ReplyRecorder(out).array(steps_.size());
  auto readers = open_arrays(replies);
  std::vector<ByteView> pieces(replies.size());
  for (const auto& step : steps_) {
    for (const auto number : step.parts) {
      pieces[number] = kv::take_recorded_value(readers[number]);
    }
    if (!merge_step(step, pieces, out)) {
      return std::nullopt;
    }
  }
  return std::ranges::all_of(readers, &Reader::done) ? std::optional(std::move(out)) : std::nullopt;
}

bool Division::merge_step(const Step& step, std::span<const ByteView> replies, Bytes& out) const {
  std::vector<ByteView> own(step.parts.size());
  std::ranges::transform(step.parts, own.begin(),
                         [replies](PartNumber number) { return replies[number]; });
  kv::ReplyRecorder recorder(out);
  if (own.size() == 1) {
    out += own.front();
    return true;
  }
  if (const auto error = first_failure(own, is_write(step.op))) {
    recorder.error(*error);
    return true;
  }
  if (!keeps_key_order(step.op)) {
    return combine_replies(step.op, own, recorder, draw_);
  }
  recorder.array(step.owners.size());
  auto readers = open_arrays(replies);
  for (const auto number : step.owners) {
    out += kv::take_recorded_value(readers[number]);
  }
  return std::ranges::all_of(step.parts, [&](PartNumber number) { return readers[number].done(); });
}

std::size_t Division::memory_bytes() const {
  auto bytes = sizeof(Division) + range_.size() + only_.size() * sizeof(PartitionId) +
               numbers_.size() * kTreeNodeBytes<std::pair<PartitionId, PartNumber>>;
  for (const auto& step : steps_) {
    bytes += sizeof(Step) + (step.parts.capacity() + step.owners.capacity()) * sizeof(PartNumber);
  }
  return bytes;
}

std::optional<Error> first_failure(std::span<const ByteView> replies, bool writes) {
  const auto failed = std::ranges::find_if(replies, kv::is_recorded_error);
  if (failed == replies.end()) {
    return std::nullopt;
  }
  const auto did_nothing = [](ByteView reply) {
    return kv::is_recorded_error(reply) &&
           outcome_of(kv::recorded_error(reply).code) == Outcome::kDefinite;
  };
  if (!writes || !did_nothing(*failed) || std::ranges::all_of(replies, did_nothing) ||
      KVORUM_MUTANT(kPartialWriteFails)) {
    return kv::recorded_error(*failed);
  }
  return Error{ErrorCode::kUnknown,
               "the write may have taken effect in some partitions; one failed with: " +
                   to_string(kv::recorded_error(*failed))};
}

}  // namespace kvorum::node
