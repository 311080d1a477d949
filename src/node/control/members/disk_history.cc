#include "node/control/members/disk_history.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"

namespace kvorum::node {

Bytes encode_marks(const DiskMarks& marks) {
  Bytes out;
  for (const auto& mark : marks) {
    put_fixed(out, mark.disk.value());
    put_fixed(out, mark.run);
    put_varint(out, mark.count);
  }
  return out;
}

std::optional<DiskMarks> decode_marks(ByteView bytes) {
  DiskMarks marks;
  Reader reader(bytes);
  while (reader.ok() && !reader.done()) {
    marks.push_back({Incarnation(reader.fixed<std::uint64_t>()), reader.fixed<std::uint64_t>(),
                     reader.varint()});
  }
  return reader.done() ? std::optional(std::move(marks)) : std::nullopt;
}

DiskMark DiskHistory::advance(Incarnation disk, std::uint64_t run) {
  const DiskMark mark{disk, run, runs.empty() ? 1 : runs.back().count + 1};
  if (!runs.empty() && runs.back().run == run) {
    runs.pop_back();
  } else if (runs.size() >= kMaxRuns) {
    runs.pop_front();
  }
  return runs.emplace_back(mark);
}

bool DiskHistory::note_peer(const DiskMark& mark) {
  const auto known = std::ranges::find(peers, mark.disk, &DiskMark::disk);
  const bool is_first = known == peers.end() || known->run != mark.run;
  if (known != peers.end()) {
    peers.erase(known);
  } else if (peers.size() >= kMaxPeerDisks) {
    peers.pop_front();
  }
  peers.push_back(mark);
  return is_first;
}

bool DiskHistory::has_lost(const DiskMark& mark) const {
  const auto run = std::ranges::find(runs, mark.run, &DiskMark::run);
  if (run != runs.end()) {
    return mark.count > run->count;
  }
  return runs.size() < kMaxRuns || mark.count >= runs.front().count;
}

Bytes DiskHistory::encode() const {
  Bytes out;
  put_varint(out, wrote_unchecked ? 1 : 0);
  put_bytes(out, encode_marks(peers));
  put_bytes(out, encode_marks(runs));
  return out;
}

std::optional<DiskHistory> DiskHistory::decode(ByteView bytes) {
  Reader reader(bytes);
  const bool unchecked = reader.varint() != 0;
  auto others = decode_marks(reader.bytes());
  auto own = decode_marks(reader.bytes());
  if (!others || !own || !reader.done()) {
    return std::nullopt;
  }
  return DiskHistory{std::move(*own), std::move(*others), unchecked};
}

}  // namespace kvorum::node
