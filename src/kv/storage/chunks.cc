#include "kv/storage/chunks.h"

#include <bit>
#include <boost/container/small_vector.hpp>
#include <cstring>
#include <utility>

#include "base/big_endian.h"
#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/work_containers.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kFork = 32;  // branches of a fork, at most
// What a chunk takes besides its elements: its branch, its node and what malloc keeps with them.
constexpr std::uint64_t kChunkOverhead =
    sizeof(Chunks::Branch) + sizeof(Chunks::Node) + 2 * sizeof(void*);

// In place if there is room; else with little more than it needs, since there are many chunks.
void splice(Bytes& bytes, std::size_t begin, std::size_t end, ByteView piece) {
  const auto size = bytes.size() - (end - begin) + piece.size();
  if (size == bytes.size()) {
    piece.copy(bytes.data() + begin, piece.size());
    return;
  }
  if (size <= bytes.capacity() && 2 * size >= bytes.capacity()) {
    bytes.replace(begin, end - begin, piece);
    return;
  }
  Bytes made;
  made.reserve(size + size / 8);
  made.append(bytes, 0, begin).append(piece).append(bytes, end);
  bytes = std::move(made);
}

// A long stream will fill its last chunk, so this makes room for all such elements that fit.
void append_to_last_chunk(Bytes& bytes, ByteView element, std::size_t most) {
  if (bytes.size() + element.size() > bytes.capacity()) {
    Bytes made;
    made.reserve(most - (most - bytes.size()) % element.size());
    bytes = std::move(made.append(bytes));
  }
  bytes.append(element);
}

// A long element can end that chunk early, and the memory budget does not count unused capacity.
void release_unused_room(Chunks::Node& chunk) {
  if (chunk.use_count() == 1 && 4 * chunk.bytes.capacity() > 5 * chunk.bytes.size()) {
    chunk.bytes.shrink_to_fit();
  }
}

[[gnu::noinline]] void copy_shared_node(Chunks::Branch& branch) {
  branch.node = new Chunks::Node(*branch.node);
}

}  // namespace

std::uint64_t order_of(double score) {
  constexpr std::uint64_t kSign = std::uint64_t{1} << 63;
  const auto bits = std::bit_cast<std::uint64_t>(score + 0.0);  // there is no negative zero
  return (bits & kSign) != 0 ? ~bits : bits | kSign;
}

std::uint64_t order_of(ByteView name) { return checksum(name); }

std::uint64_t prefix_order_of(ByteView name) {
  std::uint64_t order = 0;
  if (name.size() >= sizeof order) {
    std::memcpy(&order, name.data(), sizeof order);
    return std::byteswap(order);
  }
  return name.empty() ? 0 : big_endian<std::uint64_t>(name) << 8 * (sizeof order - name.size());
}

Chunks::Sums Chunks::total(const std::vector<Branch>& branches) {
  Sums sums;
  for (const auto& branch : branches) {
    sums += branch.sums;
  }
  return sums;
}

std::uint64_t Chunks::memory_of(const Sums& sums) {
  return sums.hot + sums.chunks * kChunkOverhead;
}

inline Chunks::Node& Chunks::own(Branch& branch) const {
  if (branch.node->use_count() > 1) [[unlikely]] {
    copy_shared_node(branch);
  }
  return *branch.node;
}

// Returns zeros, which decode as the same number of empty elements.
ByteView Chunks::view_cold(const Branch& chunk, std::uint64_t first) const {
  static const Bytes kZeros(std::size_t{1} << 16, '\0');
  CHECK(room_->missing != nullptr, "the elements of a cold chunk are not in memory");
  work::push_back(*room_->missing, {chunk_key(collection_, chunk.number),
                                    Version{chunk.sums.digest}, first, chunk.sums.bytes});
  const auto size = read_element(type_, kZeros, 0).end * chunk.sums.elements;
  CHECK_LE(size, kZeros.size());
  return ByteView(kZeros).substr(0, size);
}

inline Chunks::Child Chunks::child_of(const Branch& fork, std::uint64_t count) {
  if (const ForkIndex index(fork.node->bytes); !index.empty()) {
    const auto child = index.by_count(count);
    return {child, index.preceding(child)};
  }
  // A list has no index, and counts from the nearer end.
  const auto& branches = fork.node->branches;
  const Branch* child = branches.data();
  std::uint64_t preceding = 0;
  if (2 * count <= fork.sums.elements) {
    for (; preceding + child->sums.elements < count; ++child) {
      preceding += child->sums.elements;
    }
  } else {
    child += branches.size();
    for (preceding = fork.sums.elements; preceding >= count;) {
      preceding -= (--child)->sums.elements;
    }
  }
  return {static_cast<std::size_t>(child - branches.data()), preceding};
}

Element Chunks::first_of(const Branch& branch, unsigned height) const {
  const auto* at = &branch;
  for (; height > 0; --height) {
    at = &at->node->branches.front();
  }
  return read_element(type_, at->node->bytes, 0);
}

Chunks::Part Chunks::part(std::uint64_t place) const {
  CHECK_LT(place, size());
  const Branch* at = &top_;
  std::uint64_t first = 0;
  for (auto height = height_; height > 0; --height) {
    const auto child = child_of(*at, place - first + 1);
    first += child.preceding;
    at = &at->node->branches[child.at];
  }
  return {view(*at, first), first, &at->node->index};
}

std::uint64_t Chunks::offset_of(std::uint64_t place) const {
  if (place >= size()) {
    return sums().bytes;
  }
  const Branch* at = &top_;
  std::uint64_t first = 0;
  std::uint64_t offset = 0;
  for (auto height = height_; height > 0; --height) {
    for (at = at->node->branches.data(); place - first >= at->sums.elements; ++at) {
      first += at->sums.elements;
      offset += at->sums.bytes;
    }
  }
  if (place == first) {
    return offset;
  }
  return offset + at->node->index.skip(type_, view(*at, first), 0, {0, place - first});
}

// On trial the zeros of cold chunks mislead.
bool Chunks::has(std::uint64_t place) const {
  CHECK(place < size() || room_->missing != nullptr, "there is no such element");
  return place < size();
}

void Chunks::insert(std::uint64_t place, ByteView elements) {
  Edit change;
  change.place = place;
  change.bytes = elements;
  edit(change);
}

void Chunks::push(ByteView element, bool front) {
  const auto outermost = [front](auto& branches) {
    return front ? &branches.front() : &branches.back();
  };
  const Branch* chunk = &top_;
  for (auto height = height_; height > 0; --height) {
    chunk = outermost(chunk->node->branches);
  }
  // Appending to a sorted map changes no ForkIndex, and its chunks have no ChunkIndex.
  const bool is_append = !front && has_stream_layout(type_);
  if (!chunk->dirty || chunk->sums.bytes + element.size() > room_->most ||
      !(is_append || is_sequence(type_))) {
    return insert(front ? 0 : size(), element);
  }
  auto added = sums_of_element(element);
  added.bytes = added.hot = added.dirty = element.size();
  const auto add_to = [&](Sums& sums) {
    if (front) {
      const auto following = std::exchange(sums, added);
      sums += following;
    } else {
      sums += added;
    }
  };
  Branch* branch = &top_;
  for (auto height = height_; height > 0; --height) {
    add_to(branch->sums);
    branch = outermost(own(*branch).branches);
  }
  add_to(branch->sums);
  branch->used = true;
  auto& bytes = own(*branch).bytes;
  if (is_append) {
    work::charge(work::kKeyChangeNs);
    if (height_ > 0) {
      return append_to_last_chunk(bytes, element, room_->most);
    }
  }
  const auto offset = front ? 0 : bytes.size();
  splice(bytes, offset, offset, element);
}

void Chunks::erase(std::uint64_t place, std::uint64_t count) {
  while (count > 0 && has(place)) {
    Edit change;
    change.place = place;
    change.remove = count;
    edit(change);
    count -= change.removed;
  }
}

// Of all sums, only the digests and the dirty bytes change.
bool Chunks::overwrite(std::uint64_t place, ByteView element, ByteView expected) {
  if (place >= size()) {
    return false;
  }
  boost::container::small_vector<std::pair<Sums*, std::uint64_t>, 8> path;  // with places in each
  Branch* chunk = &top_;
  for (auto height = height_; height > 0; --height) {
    path.emplace_back(&chunk->sums, place);
    const auto child = child_of(*chunk, place + 1);
    place -= child.preceding;
    chunk = &own(*chunk).branches[child.at];
  }
  auto& sums = chunk->sums;
  if (sums.cold != 0) {
    return false;
  }
  const ByteView bytes = chunk->node->bytes;
  const auto begin = chunk->node->index.skip(type_, bytes, 0, {0, place});
  const auto old = bytes.substr(begin, decode_element(type_, bytes, begin).end - begin);
  if (old.size() != element.size() || (!expected.empty() && old != expected) ||
      (place == 0 && first_order(type_, element) != sums.first)) {
    return false;
  }
  const auto difference = checksum(element) - (sums.elements == 1 ? sums.digest : checksum(old));
  const auto dirtied = sums.bytes - sums.dirty;
  path.emplace_back(&sums, place);
  for (const auto& [outer, at] : path) {
    outer->digest += weight_of(at) * difference;
    outer->dirty += dirtied;
  }
  Node& node = own(*chunk);
  element.copy(node.bytes.data() + begin, element.size());
  node.index.update(type_, place, true, element);
  chunk->dirty = chunk->used = true;
  work::charge(work::kKeyChangeNs);
  work::charge_bytes(element.size());
  return true;
}

void Chunks::replace(std::uint64_t place, ByteView element) {
  if (!has(place) || overwrite(place, element)) {
    return;
  }
  Edit change;
  change.place = place;
  change.remove = 1;
  change.bytes = element;
  edit(change);
}

void Chunks::edit(Edit& change) {
  work::charge(work::kKeyChangeNs);
  change.whole = change.place;
  for (std::size_t at = 0; at + kHugeBytes < change.bytes.size();) {
    const auto end = decode_element(type_, change.bytes, at).end;
    may_have_huge_element_ |= end - at > kHugeBytes;
    at = end;
  }
  if (top_.node == nullptr) {
    top_.node = new Node;
    top_.dirty = true;
  }
  edit(top_, height_, change);
  while (!change.more.empty()) {
    Branch fork;
    fork.node = new Node;
    fork.node->branches.push_back(std::move(top_));
    std::move(change.more.begin(), change.more.end(), std::back_inserter(fork.node->branches));
    change.more.clear();
    divide_fork(fork, change.more);
    top_ = std::move(fork);
    ++height_;
  }
  if (size() == 0) {
    if (height_ == 0) {
      forget(top_);
    }
    top_ = {};
    height_ = 0;
  }
  for (; height_ > 0 && top_.node->branches.size() == 1; --height_) {
    auto only = top_.node->branches.front();
    top_ = std::move(only);
  }
}

void Chunks::edit(Branch& branch, unsigned height, Edit& change) {
  if (height == 0) {
    return belongs_beside(branch, change) ? insert_beside(branch, change)
                                          : edit_chunk(branch, change);
  }
  auto& branches = own(branch).branches;
  // An insertion may be at the end of a chunk, whereas a removal starts inside it.
  auto child = child_of(branch, change.place + (change.remove > 0 ? 1 : 0));
  if (height == 1 && change.place > child.preceding && is_oversized(branches[child.at]) &&
      child.at + 1 < branches.size()) {
    child.preceding += branches[child.at++].sums.elements;  // the next chunk may have room
  }
  change.place -= child.preceding;
  const auto at = child.at;
  const auto count = branches.size();
  const auto before = branches[at].sums;
  edit(branches[at], height - 1, change);
  if (branches[at].sums.elements == 0) {
    if (height == 1) {
      forget(branches[at]);
    }
    branches.erase(branches.begin() + static_cast<std::ptrdiff_t>(at));
  } else if (!change.more.empty()) {
    branches.reserve(count + change.more.size());  // doubling would waste memory in every fork
    branches.insert(branches.begin() + static_cast<std::ptrdiff_t>(at) + 1,
                    std::make_move_iterator(change.more.begin()),
                    std::make_move_iterator(change.more.end()));
    change.more.clear();
  } else if (branches[at].sums.bytes < before.bytes) {
    join(branches, at, height - 1);
  }
  branches.size() == count ? update_fork(branch, child, before) : divide_fork(branch, change.more);
}

// Into even parts, if it has too many branches.
void Chunks::divide_fork(Branch& fork, std::vector<Branch>& more) const {
  auto& branches = fork.node->branches;
  const auto parts = (branches.size() + kFork - 1) / kFork;
  const auto share = parts < 2 ? branches.size() : (branches.size() + parts - 1) / parts;
  for (auto from = share; from < branches.size(); from += share) {
    const auto count = std::min(share, branches.size() - from);
    const auto begin =
        std::make_move_iterator(branches.begin() + static_cast<std::ptrdiff_t>(from));
    Branch part;
    part.node = new Node;
    part.node->branches.assign(begin, begin + static_cast<std::ptrdiff_t>(count));
    sum_up_fork(part);
    more.push_back(std::move(part));
  }
  branches.resize(share);
  if (parts > 1) {
    branches.shrink_to_fit();
  }
  sum_up_fork(fork);
}

// Whether the change is an insertion at one end of a chunk that has no room for it.
bool Chunks::belongs_beside(const Branch& chunk, const Edit& change) const {
  return change.remove == 0 && chunk.sums.bytes + change.bytes.size() > room_->most &&
         !change.bytes.empty() && chunk.sums.elements > 0 &&
         (change.place == 0 || change.place == chunk.sums.elements);
}

// Starts a new chunk, so that the full one is not read, hashed or written again.
void Chunks::insert_beside(Branch& chunk, Edit& change) {
  const bool in_front = std::exchange(change.place, 0) == 0;
  Branch added;
  added.node = new Node;
  edit_chunk(added, change);
  if (in_front) {
    change.more.push_back(std::exchange(chunk, std::move(added)));
  } else {
    if (has_stream_layout(type_)) {
      release_unused_room(*chunk.node);
    }
    change.more.insert(change.more.begin(), std::move(added));
  }
}

void Chunks::edit_chunk(Branch& chunk, Edit& change) {
  if (change.place == 0 && change.bytes.empty() && change.remove >= chunk.sums.elements) {
    change.removed = std::exchange(chunk.sums, {}).elements;  // a cold one need not be fetched
    return;
  }
  Node& node = own(chunk);
  if (chunk.cold) {  // on trial
    node.bytes = view(chunk, change.whole - change.place);
    chunk.cold = false;
  }
  const auto begin = change.place == chunk.sums.elements
                         ? node.bytes.size()
                         : node.index.skip(type_, node.bytes, 0, {0, change.place});
  change.removed = std::min(change.remove, chunk.sums.elements - change.place);
  const auto end =
      node.index.skip(type_, node.bytes, begin, {change.place, change.place + change.removed});
  const bool is_small_change =
      chunk.sums.cold == 0 && chunk.sums.elements > 0 && change.removed <= 1 &&
      node.bytes.size() - (end - begin) + change.bytes.size() <= room_->most &&
      (change.bytes.empty() || read_element(type_, change.bytes, 0).end == change.bytes.size());
  if (is_small_change) {
    update_digest(chunk, change, {begin, end});
  }
  splice(node.bytes, begin, end, change.bytes);
  chunk.dirty = chunk.used = true;
  if (is_small_change) {
    node.index.update(type_, change.place, change.removed > 0, change.bytes);
    chunk.sums.bytes = chunk.sums.dirty = node.bytes.size();
    chunk.sums.hot = node.bytes.size() + node.index.memory_bytes();
    chunk.sums.first = change.place == 0 ? first_order(type_, node.bytes) : chunk.sums.first;
    return;
  }
  divide(chunk, begin, begin + change.bytes.size(), change.more);
  sum_up(type_, chunk);
}

// Cuts a chunk that is too long, once the bytes from `begin` to `end` came: beside them if they are
// at one of its ends, so that a queue leaves full chunks behind.
void Chunks::divide(Branch& chunk, std::size_t begin, std::size_t end,
                    std::vector<Branch>& more) const {
  const auto size = chunk.node->bytes.size();
  if (size <= room_->most) {
    return;
  }
  if (decode_element(type_, chunk.node->bytes, 0).end == size) {  // one element, such as a page
    return chunk.node->bytes.shrink_to_fit();
  }
  const Bytes all = std::move(chunk.node->bytes);
  const auto middle = begin == 0 ? end : end == size ? begin : size / 2;
  std::vector<std::size_t> cuts{0};
  for (std::size_t at = 0; at < size;) {
    const auto next = read_element(type_, all, at).end;
    const bool is_full = next - cuts.back() > room_->most;
    if (at > cuts.back() && (is_full || (cuts.back() < middle && at >= middle))) {
      cuts.push_back(at);
    }
    at = next;
  }
  cuts.push_back(size);
  chunk.node->bytes = all.substr(0, cuts[1]);
  for (std::size_t i = 1; i + 1 < cuts.size(); ++i) {
    Branch part;
    part.node = new Node;
    part.node->bytes = all.substr(cuts[i], cuts[i + 1] - cuts[i]);
    part.dirty = part.used = true;
    sum_up(type_, part);
    more.push_back(std::move(part));
  }
}

// Puts a branch that has become small together with one beside it.
void Chunks::join(std::vector<Branch>& branches, std::size_t at, unsigned height) {
  const auto weight = [height](const Branch& branch) -> std::uint64_t {
    return height == 0 ? branch.sums.bytes : branch.node->branches.size();
  };
  const std::uint64_t most = height == 0 ? room_->most : kFork;
  if (branches.size() < 2 || 4 * weight(branches[at]) > most) {
    return;
  }
  const auto left = at + 1 < branches.size() ? at : at - 1;
  auto& one = branches[left];
  auto& other = branches[left + 1];
  if (one.cold || other.cold || 4 * (weight(one) + weight(other)) > 3 * most) {
    return;
  }
  Node& node = own(one);
  if (height == 0) {
    splice(node.bytes, node.bytes.size(), node.bytes.size(), other.node->bytes);
    one.dirty = true;
    sum_up(type_, one);
    forget(other);
  } else {
    const auto& more = other.node->branches;
    node.branches.insert(node.branches.end(), more.begin(), more.end());
    sum_up_fork(one);
  }
  branches.erase(branches.begin() + static_cast<std::ptrdiff_t>(left) + 1);
}

void Chunks::forget(const Branch& chunk) {
  if (chunk.number == 0) {
    return;
  }
  if (gone_.use_count() != 1) {
    using Numbers = std::vector<std::uint32_t>;
    gone_ = std::make_shared<Numbers>(gone_ != nullptr ? *gone_ : Numbers());
  }
  gone_->push_back(chunk.number);
}

void Chunks::reach(Branch& branch, unsigned height, std::uint64_t place, const Visit& visit) {
  if (height == 0) {
    return visit(branch);
  }
  auto& branches = own(branch).branches;
  std::size_t at = 0;
  for (; place >= branches[at].sums.elements; ++at) {
    place -= branches[at].sums.elements;
  }
  reach(branches[at], height - 1, place, visit);
  branch.sums = total(branches);
}

void Chunks::move_to(std::uint64_t collection) {
  if (size() > 0) {
    renew(top_, height_, 0);
  }
  collection_ = collection;
  gone_.reset();
}

void Chunks::renew(Branch& branch, unsigned height, std::uint64_t first) {
  work::charge(work::kLookupNs);
  if (height > 0) {
    auto& branches = own(branch).branches;
    for (auto& each : branches) {
      renew(each, height - 1, first);
      first += each.sums.elements;
    }
    branch.sums = total(branches);
    return;
  }
  if (branch.cold) {  // on trial
    own(branch).bytes = view(branch, first);
    branch.cold = false;
  }
  branch.number = 0;
  branch.dirty = true;
  branch.sums.dirty = branch.sums.bytes;
}

void Chunks::write(const Put& put, const Gone& gone, std::vector<std::uint32_t>& all) {
  if (gone_ != nullptr) {
    for (const auto number : *gone_) {
      KVORUM_MUTANT(kKeepGoneChunk) ? all.push_back(number) : gone(number);
    }
  }
  if (size() > 0) {
    write(top_, height_, put, all);
  }
  gone_.reset();  // only now, so that no checkpoint both deletes and writes a row
}

void Chunks::write(Branch& branch, unsigned height, const Put& put,
                   std::vector<std::uint32_t>& all) {
  if (has_stream_layout(type_) && branch.sums.dirty == 0) {
    return;
  }
  work::charge(work::kCompareNs);
  if (height > 0) {
    check_index(*branch.node);
    for (auto& each : own(branch).branches) {
      write(each, height - 1, put, all);
    }
    branch.sums.dirty = 0;
    return;
  }
  if (branch.dirty) {
    const bool is_new = branch.number == 0;
    branch.number = is_new ? next_number() : branch.number;
    if (is_new || !KVORUM_MUTANT(kMissChunk)) {
      put(branch.number, branch.node);
    }
    branch.dirty = false;
    branch.sums.dirty = 0;
  }
  all.push_back(branch.number);
}

}  // namespace kvorum::kv
