// A long sequence of elements: packed chunks, in a tree that knows what lies under each branch.
// Reaching, adding or removing an element costs a logarithm, and the work on one chunk. Chunks go
// to the disk, and leave memory, one by one.
//
// Copies share their nodes, and a change copies what it touches of a shared one. So keeping a copy,
// as Undo does, costs what changes afterwards. Where chunks begin is each node's own matter: no
// reply and no digest depends on it.
#pragma once

#include <algorithm>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/check.h"
#include "base/prefetch.h"
#include "base/work_containers.h"
#include "kv/storage/chunk_index.h"
#include "kv/storage/cold_row.h"
#include "kv/storage/fork_index.h"
#include "kv/storage/packed.h"

namespace kvorum::kv {

// A number in the order that elements have in a sequence: of a score, or of a name's hash.
std::uint64_t order_of(double score);
std::uint64_t order_of(ByteView name);
// The same in a sorted map: the first eight bytes of the name.
std::uint64_t prefix_order_of(ByteView name);

// What the chunks of a table share.
struct ChunkRoom {
  std::size_t most = 1024;  // bytes of a chunk that has more than one element
  // While something is on trial: where cold chunks that it needs are noted. It finds zeros there.
  std::vector<ColdRow>* missing = nullptr;
  // The versions of rows and the digests of chunks that must not be evicted, ascending.
  std::span<const std::uint64_t> kept = {};

  bool keeps(std::uint64_t version) const {
    return std::binary_search(kept.begin(), kept.end(), version);
  }
};

// Of the row that holds a chunk (kv/machine/durable.cc).
constexpr char kChunkType = 'e';
// Of a chunk's record in the store. Empty if the record is empty or its type is unknown.
inline std::optional<Type> type_of_chunk(ByteView stored) {
  return stored.empty() ? std::nullopt
                        : type_from_number(static_cast<std::uint8_t>(stored.front()));
}
Bytes chunk_key(std::uint64_t collection, std::uint32_t number);
struct ChunkPlace {
  std::uint64_t collection = 0;
  std::uint32_t number = 0;
};
std::optional<ChunkPlace> place_of_chunk(ByteView key);  // nothing: it is no such key

class Chunks {
 public:
  // Of what lies under a branch.
  struct Sums {
    std::uint64_t elements = 0;
    std::uint64_t bytes = 0;   // of the elements, wherever they are
    std::uint64_t digest = 0;  // a polynomial of the elements' checksums, so that order counts
    std::uint64_t power = 1;   // what the digest of what follows is multiplied with
    std::uint64_t hot = 0;     // bytes in memory
    std::uint64_t dirty = 0;   // bytes that the disk does not know
    std::uint64_t first = 0;   // the order of the first element
    std::uint32_t chunks = 0;
    std::uint32_t cold = 0;  // chunks that are on the disk alone

    Sums& operator+=(const Sums& next);
  };
  struct Node;
  struct Branch {
    boost::intrusive_ptr<Node> node;
    Sums sums;
    // Of a chunk:
    std::uint32_t number = 0;  // of its row on the disk; 0: it has none yet
    bool dirty = false;        // it differs from that row
    bool cold = false;
    mutable bool used = false;  // looked at since it was last considered for eviction
  };
  struct Node : boost::intrusive_ref_counter<Node, boost::thread_unsafe_counter> {
    // A chunk's elements, the key of a cold chunk's first element, or a fork's ForkIndex.
    Bytes bytes;
    ChunkIndex index;              // empty while the chunk is cold
    std::vector<Branch> branches;  // of a fork
  };
  // A chunk to be read.
  struct Part {
    ByteView bytes;
    std::uint64_t first = 0;            // the place of its first element
    const ChunkIndex* index = nullptr;  // null if there is no chunk
    // Only from last_from(): elements with an order strictly between these can be nowhere else.
    std::uint64_t above = 0;
    std::uint64_t below = 0;
  };

  // Numbers of its rows are even, or odd, as `last` is: that of the last one given out.
  Chunks(const ChunkRoom& room, Type type, std::uint64_t collection, std::uint32_t last)
      : room_(&room), type_(type), collection_(collection), last_(last) {}

  const Sums& sums() const { return top_.sums; }
  std::uint64_t size() const { return top_.sums.elements; }
  static constexpr std::size_t kHugeBytes = std::size_t{32} << 10;
  // Whether it has had an element above kHugeBytes since it was created or loaded.
  bool may_have_huge_element() const { return may_have_huge_element_; }
  static std::uint64_t memory_of(const Sums& sums);

  // Of the element at this place, which is there.
  Part part(std::uint64_t place) const;
  // Bytes of all elements before this one. Reads one chunk at most.
  std::uint64_t offset_of(std::uint64_t place) const;
  // Of the chunks that may have an element with an order in this range. Needs no cold data.
  std::uint64_t bytes_between(std::uint64_t least, std::uint64_t most) const;
  // Available even if its chunk is cold, except in a list. There must be an element.
  ByteView first_name() const { return first_of(top_, height_).name; }
  // Of a sorted map: the first chunk whose first name is not below `name`. Needs no cold data.
  struct NextChunk {
    std::uint64_t place = 0;
    ByteView first_name;  // empty if there is no such chunk
  };
  NextChunk next_chunk(ByteView name) const;
  // The first element that `is_before` does not hold for; it holds for all in front of it, and for
  // none behind.
  struct Reached {
    std::uint64_t place = 0;
    ByteView rest;  // of its chunk, from there on; none: it is the first one of the next chunk
  };
  // `order`: it holds for what has a lower one, and for nothing that has a higher one.
  template <class Before>
  Reached lower(std::optional<std::uint64_t> order, const Before& is_before) const;
  // The last chunk whose first element it holds for, or the first one. Not for a list.
  template <class Before>
  Part last_from(std::optional<std::uint64_t> order, const Before& is_before) const;

  // Prefetches the chunk that probably has an element of some order, one cache miss at a time. The
  // misses of several searches overlap if they take their steps in turn.
  class Prefetch {
   public:
    // `is_hash`: the order is order_of(name), so a chunk's index can locate the element. Not for
    // a list.
    Prefetch(const Chunks& chunks, std::uint64_t order, bool is_hash)
        : at_(&chunks.top_),
          order_(order),
          height_(chunks.height_),
          is_hash_(is_hash),
          next_(chunks.size() > 0 ? Stage::kTop : Stage::kDone) {}
    // Returns false once it is done. The sequence must not change between the steps.
    bool step();

   private:
    // What the next step prefetches.
    enum class Stage : std::uint8_t { kTop, kNode, kIndex, kChild, kElements, kDone };

    const Branch* at_;
    std::uint64_t order_;
    unsigned height_;
    bool is_hash_;
    Stage next_;
  };

  // Puts packed elements in front of the one at `place`.
  void insert(std::uint64_t place, ByteView elements);
  // These add one element to a list, or to the end of a sorted map, without reading or hashing the
  // others in its chunk.
  void push_front(ByteView element) { push(element, true); }
  void push_back(ByteView element) { push(element, false); }
  void erase(std::uint64_t place, std::uint64_t count);
  void replace(std::uint64_t place, ByteView element);
  // The shortcut of replace() for an element of the same size in a chunk that is in memory. Returns
  // false, and changes no element, if it does not apply, or if `expected` is given and is not
  // there.
  bool overwrite(std::uint64_t place, ByteView element, ByteView expected = {});

  // Those of another collection: as if new to the disk. None may be cold.
  void move_to(std::uint64_t collection);
  void set_room(const ChunkRoom& room) { room_ = &room; }

  // For a checkpoint: calls put(number, node) for chunks that changed, gone(number) for rows
  // that no chunk has any more, and adds all numbers in order (for a stream, only of changed
  // chunks).
  using Put = std::function<void(std::uint32_t, const boost::intrusive_ptr<Node>&)>;
  using Gone = std::function<void(std::uint32_t)>;
  void write(const Put& put, const Gone& gone, std::vector<std::uint32_t>& all);
  // Adds the numbers of all rows that it has on the disk.
  void add_rows(std::vector<std::uint32_t>& numbers) const;

  // From the disk: a chunk, and all of them in order.
  static Branch load(Type type, std::uint32_t number, ByteView elements, bool cold);
  void load(std::vector<Branch> chunks);

  // Makes the chunk at `place` cold, if the disk has it, nobody looked at it since the last time,
  // and it is worth that. Answers the place behind it.
  std::uint64_t evict(std::uint64_t place, bool& any);
  // Gives the chunk that was missing its elements back; one that changed since, or is no longer
  // cold, stays as it is. False: damage, the disk has not the chunk that this one is.
  bool restore(std::uint32_t number, const ColdRow& asked, std::optional<ByteView> stored);

  // Hands its nodes over; they are freed by and by. True while more are left.
  void leave(std::vector<boost::intrusive_ptr<Node>>& loose);
  static bool free_some(std::vector<boost::intrusive_ptr<Node>>& loose, std::size_t count);

 private:
  friend class Rewriter;
  friend class Scrubber;

  // What happens to one chunk.
  struct Edit {
    std::uint64_t place = 0;
    std::uint64_t remove = 0;  // at most
    ByteView bytes;            // come in their place
    std::uint64_t removed = 0;
    std::uint64_t whole = 0;   // the place among all, where `place` counts from the branch
    std::vector<Branch> more;  // what became too much for one branch, to be put behind it
  };
  using Visit = std::function<void(Branch&)>;

  struct Child {
    std::size_t at = 0;           // among the branches of its fork
    std::uint64_t preceding = 0;  // elements under the branches before it
  };

  // See ForkIndex::by_count().
  static Child child_of(const Branch& fork, std::uint64_t count);
  // Only the count, the digest and the power. `element` may be empty.
  static Sums sums_of_element(ByteView element);
  // What the checksum of the element at this place is multiplied with in a digest.
  static std::uint64_t weight_of(std::uint64_t place);
  static std::uint64_t first_order(Type type, ByteView elements);
  static Sums total(const std::vector<Branch>& branches);
  void sum_up_fork(Branch& fork) const;
  void check_index(const Node& fork) const;
  void divide_fork(Branch& fork, std::vector<Branch>& more) const;
  static void update_fork(Branch& fork, Child child, const Sums& before);
  void update_digest(Branch& chunk, const Edit& change, Span replaced) const;
  Node& own(Branch& branch) const;
  bool has(std::uint64_t place) const;
  ByteView view(const Branch& chunk, std::uint64_t first) const {
    work::charge(work::kLookupNs);
    chunk.used = true;
    return chunk.cold ? view_cold(chunk, first) : ByteView(chunk.node->bytes);
  }
  ByteView view_cold(const Branch& chunk, std::uint64_t first) const;
  static void sum_up(Type type, Branch& chunk);
  void push(ByteView element, bool front);
  void edit(Edit& edit);
  void edit(Branch& branch, unsigned height, Edit& edit);
  bool is_oversized(const Branch& chunk) const {
    return chunk.sums.elements == 1 && chunk.sums.bytes > room_->most;
  }
  bool belongs_beside(const Branch& chunk, const Edit& change) const;
  void insert_beside(Branch& chunk, Edit& edit);
  void edit_chunk(Branch& chunk, Edit& edit);
  void divide(Branch& chunk, std::size_t begin, std::size_t end, std::vector<Branch>& more) const;
  void join(std::vector<Branch>& branches, std::size_t at, unsigned height);
  void forget(const Branch& chunk);
  // Calls visit(chunk) for the one that has `place`. It must keep the chunk's count and first
  // order.
  void reach(Branch& branch, unsigned height, std::uint64_t place, const Visit& visit);
  void write(Branch& branch, unsigned height, const Put& put, std::vector<std::uint32_t>& all);
  std::uint32_t next_number();
  void renew(Branch& branch, unsigned height, std::uint64_t first);
  Element first_of(const Branch& branch, unsigned height) const;
  const Branch* find(const Branch& branch, unsigned height, std::uint32_t number,
                     std::uint64_t& place) const;

  const ChunkRoom* room_;
  Type type_;
  std::uint64_t collection_;
  std::uint32_t last_;
  bool may_have_huge_element_ = false;
  Branch top_;
  unsigned height_ = 0;  // of the tree above its chunks
  // The numbers between last_ and this one are unused.
  std::uint32_t unused_end_ = UINT32_MAX;
  // Rows that the disk may have, and no chunk has. Copied on write; null if there are none.
  std::shared_ptr<std::vector<std::uint32_t>> gone_;
};

inline Chunks::Sums& Chunks::Sums::operator+=(const Sums& next) {
  first = elements == 0 ? next.first : first;
  elements += next.elements;
  bytes += next.bytes;
  digest += power * next.digest;
  power *= next.power;
  hot += next.hot;
  dirty += next.dirty;
  chunks += next.chunks;
  cold += next.cold;
  return *this;
}

template <class Before>
Chunks::Part Chunks::last_from(std::optional<std::uint64_t> order, const Before& is_before) const {
  if (size() == 0) {
    return {};
  }
  std::uint64_t place = 0;
  std::uint64_t below = UINT64_MAX;
  const Branch* at = &top_;
  for (auto height = height_; height > 0; --height) {
    const ForkIndex index(at->node->bytes);
    CHECK(!index.empty(), "a list has no order to search by");
    const Branch* const branches = at->node->branches.data();
    auto child = order ? index.by_order(*order) : index.size() - 1;
    if (!order || index.first(child) == *order) {
      const auto starts_before = [&](const Branch& branch) {
        return (order && branch.sums.first < *order) || is_before(first_of(branch, height - 1));
      };
      const auto* const after =
          std::partition_point(branches + 1, branches + child + 1, starts_before);
      child = static_cast<std::size_t>(after - branches) - 1;
    }
    place += index.preceding(child);
    below = child + 1 < index.size() ? index.first(child + 1) : below;
    at = branches + child;
  }
  return {view(*at, place), place, &at->node->index, at->sums.first, below};
}

template <class Before>
Chunks::Reached Chunks::lower(std::optional<std::uint64_t> order, const Before& is_before) const {
  const auto chunk = last_from(order, is_before);
  const auto bytes = chunk.bytes;
  const auto* const index = chunk.index;
  auto place = chunk.first;
  std::size_t offset = 0;
  if (index != nullptr && !index->empty()) {
    bring_near(bytes.data(), std::min(bytes.size(), room_->most));  // the probes' misses overlap
    Span range{0, index->size()};
    while (range.size() > 0) {
      const auto middle = range.first + range.size() / 2;
      const auto element =
          read_element(type_, bytes, index->skip(type_, bytes, offset, {range.first, middle}));
      if (is_before(element)) {
        range.first = middle + 1;
        offset = element.end;
      } else {
        range.end = middle;
      }
    }
    return {place + range.first, bytes.substr(offset)};
  }
  for (; offset < bytes.size(); ++place) {
    const auto element = read_element(type_, bytes, offset);
    if (!is_before(element)) {
      break;
    }
    offset = element.end;
  }
  return {place, bytes.substr(offset)};
}

}  // namespace kvorum::kv
