#include "node/replication/ordered/series.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/codec.h"
#include "base/mutant.h"
#include "base/work.h"
#include "model/command.h"
#include "model/transaction.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kSeriesHeadBytes = 2 * sizeof(std::uint64_t);

// By log matching, all entries between the first part and such an entry are parts too.
bool continues_series(const Entry& entry, const Entry& first) {
  const auto part = SeriesPart::of(entry);
  return part && part->first == first.index && entry.term == first.term;
}

// For the mutant: a run with the writes that the parts of an interrupted series hold.
Bytes run_of_arrived_writes(const std::deque<Entry>& committed) {
  constexpr std::size_t kPaddingBytes = std::size_t{1} << 20;
  Bytes arrived;
  for (const auto& entry : committed) {
    arrived += continues_series(entry, committed.front()) ? SeriesPart::of(entry)->bytes : "";
  }
  arrived.append(kPaddingBytes, '\0');
  Reader reader(ByteView(arrived).substr(kRunHeadBytes));
  Command whole;
  Bytes writes;
  std::uint32_t count = 0;
  if (decode(reader, whole) && is_transaction(whole.op) && whole.args.size() > 1) {
    each_command(whole, [&](const Command& one) {
      encode(one, writes);
      ++count;
      return one.op != Op::kNoop;
    });
  }
  const ClientId nobody(committed.front().index.value());
  Bytes run;
  encode(RunHead{nobody, 1, count, static_cast<std::uint32_t>(writes.size())}, run);
  return run + writes;
}

}  // namespace

Bytes SeriesPart::encode() const {
  Bytes out;
  out.reserve(kSeriesHeadBytes + bytes.size());
  put_fixed(out, first.value());
  put_fixed(out, last.value());
  out += bytes;
  return out;
}

std::optional<SeriesPart> SeriesPart::of(const Entry& entry) {
  if (entry.type != EntryType::kPart) {
    return std::nullopt;
  }
  Reader reader(*entry.payload);
  const Index first(reader.fixed<std::uint64_t>());
  const Index last(reader.fixed<std::uint64_t>());
  if (!reader.ok() || entry.index < first || entry.index > last) {
    return std::nullopt;
  }
  return SeriesPart{first, last, reader.rest()};
}

bool begins_series_of(const Entry& entry, ClientId client) {
  const auto part = SeriesPart::of(entry);
  // A run begins with its client.
  return part && part->first == entry.index &&
         Reader(part->bytes).fixed<std::uint64_t>() == client.value();
}

SeriesWriter::SeriesWriter(SharedBytes payload, std::size_t part_bytes, Index first, WallMs stamp,
                           NodeId origin)
    : payload_(std::move(payload)),
      part_bytes_(part_bytes),
      first_(first),
      last_(first + (payload_->size() - 1) / part_bytes),
      next_(first),
      stamp_(stamp),
      origin_(origin) {}

bool SeriesWriter::has_work(const raft::Raft& raft) const {
  return raft.last_index().next() != next_ ||
         raft.last_index() - raft.commit() < kMaxUncommittedParts;
}

SeriesWriter::Status SeriesWriter::write(raft::Raft& raft, Now log_now) {
  if (raft.last_index().next() != next_) {
    return Status::kInterrupted;
  }
  for (; next_ <= last_ && has_work(raft); next_ = next_.next()) {
    const auto bytes = ByteView(*payload_).substr((next_ - first_) * part_bytes_, part_bytes_);
    if (!raft.propose(EntryType::kPart, share(SeriesPart{first_, last_, bytes}.encode()),
                      next_ == last_ ? origin_ : NodeId(),
                      {log_now.mono, next_ == first_ ? stamp_ : log_now.wall})) {
      return Status::kRefused;
    }
  }
  return next_ > last_ ? Status::kDone : Status::kWaiting;
}

bool is_series_open(const std::deque<Entry>& committed) {
  const auto part = committed.empty() ? std::nullopt : SeriesPart::of(committed.front());
  return part && committed.back().index < part->last &&
         continues_series(committed.back(), committed.front());
}

bool is_inside_series(const std::deque<Entry>& committed) {
  if (committed.empty() || committed.front().type != EntryType::kPart) {
    return false;
  }
  const auto part = SeriesPart::of(committed.front());
  return !part || part->first != committed.front().index;
}

void join_series(std::deque<Entry>& committed) {
  auto& first = committed.front();
  const auto head = SeriesPart::of(first);
  if (!head) {
    return;
  }
  const auto count = head->last - first.index + 1;
  if (count > committed.size() || !continues_series(committed[count - 1], first)) {
    if (KVORUM_MUTANT(kPartialSeries)) {
      first.replace_payload(share(run_of_arrived_writes(committed)));
      first.type = EntryType::kCommands;
    }
    return;
  }
  Bytes whole;
  whole.reserve(count * head->bytes.size());
  const auto empty = share({});
  for (std::size_t i = 0; i < count; ++i) {
    // The first part stays until the end: is_series_open() reads it while this is suspended.
    const auto part = i == 0 ? first.payload : committed[i].replace_payload(empty);
    whole += ByteView(*part).substr(std::min(kSeriesHeadBytes, part->size()));
    work::charge_bytes(2 * part->size());
  }
  first.replace_payload(share(std::move(whole)));
  first.type = EntryType::kCommands;
}

Index last_joined_index(const std::deque<Entry>& committed) {
  const auto is_emptied = [](const Entry& entry) {
    return entry.type == EntryType::kPart && entry.payload->empty();
  };
  return std::prev(std::find_if_not(committed.begin() + 1, committed.end(), is_emptied))->index;
}

}  // namespace kvorum::node
