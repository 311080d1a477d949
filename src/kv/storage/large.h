// A collection too long for one buffer (kv/storage/packed.h), in chunks. Its elements have an order
// that follows from them alone: hashes and sets go by the hashes of their names, so that a name is
// found and a cursor of HSCAN means the same whatever came and went; lists are as they are; sorted
// sets go by score, and a second sequence, by the hashes of the members, tells their scores.
// For streams, see kv/storage/stream.h; for the TTLs of hash fields, kv/storage/field_ttls.h.
#pragma once

#include <cstdint>
#include <cstring>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "kv/storage/chunks.h"
#include "kv/storage/packed.h"
#include "kv/storage/stream_header.h"

namespace kvorum::kv {

// No digest covers a sorted set's index by name, so readers compare it with the members by score:
// this adds up to 0 over a collection's stored chunks if both have the same members and scores.
std::uint64_t index_difference(Type type, std::uint32_t number, ByteView elements);

// Chunks that came from the disk and wait for the row that names them.
struct LoadedCollection {
  using Numbered = std::vector<std::pair<std::uint32_t, Chunks::Branch>>;

  const Chunks::Branch& add(Type type, std::uint32_t number, ByteView elements, bool cold);

  Numbered chunks;
  std::uint64_t difference = 0;  // see index_difference()
};
using LoadedChunks = std::unordered_map<std::uint64_t, LoadedCollection>;

class Large {
 public:
  // `id` names it on this node's disk.
  Large(const ChunkRoom& room, std::uint64_t id, const Elements& from);
  // From the disk: what write() gave. Nothing: a chunk is missing, or is not what it was.
  static std::optional<Large> load(const ChunkRoom& room, Type type, ByteView stored,
                                   LoadedChunks& chunks);

  std::uint64_t id() const { return id_; }
  Type type() const { return type_; }
  std::uint8_t marks() const { return marks_; }
  std::size_t size() const { return order_.size(); }
  std::size_t value_bytes() const { return order_.sums().bytes; }
  bool may_have_huge_element() const { return order_.may_have_huge_element(); }
  std::uint64_t digest() const;
  std::size_t memory_bytes() const;
  std::size_t dirty_bytes() const { return order_.sums().dirty + names_.sums().dirty; }
  std::size_t cold() const { return order_.sums().cold + names_.sums().cold; }  // chunks

  Chunks::Part part(std::uint64_t place) const { return order_.part(place); }
  std::uint64_t offset_of(std::uint64_t place) const { return order_.offset_of(place); }
  std::uint64_t bytes_between(std::uint64_t least, std::uint64_t most) const {
    return order_.bytes_between(least, most);
  }
  template <class Before>
  std::uint64_t lower(std::optional<double> score, const Before& is_before) const {
    const auto order = score ? std::optional(order_of(*score)) : std::nullopt;
    return order_.lower(order, is_before).place;
  }
  // Not of a list. For a sorted set, the element's position is the one among the names.
  std::optional<Element> find(ByteView name) const;
  // The position by score of a sorted set's member.
  std::uint64_t rank(const Element& member) const;
  // Of the chunk that find() would read.
  Chunks::Prefetch prefetch(ByteView name) const {
    return {has_scores(type_) ? names_ : order_, order_of(name), true};
  }
  // Of the chunk of a sorted set that has the score.
  Chunks::Prefetch prefetch(double score) const { return {order_, order_of(score), false}; }
  // Calls visit(element) for about `count` of them, but not of a list, from a cursor on; answers
  // the next one, 0 at the end. Of a sorted set elements have their scores.
  template <class Visit>
  std::uint64_t scan(std::uint64_t cursor, std::size_t count, const Visit& visit) const;

  // Behind all others in a list; else where it belongs, and no such name is there.
  void add(const Element& element);
  void insert(std::size_t place, ByteView name);         // into a list
  void set_name(const Element& element, ByteView name);  // in a list
  void set_value(const Element& element, ByteView value);
  // In a sorted set, these take what find() has returned since the last change, and check it.
  void set_score(const Element& element, double score);
  void erase(const Element& element);
  void erase(Span places);

  // What stands in the row's value in memory.
  static constexpr std::size_t kHandleBytes = Elements::kHeadBytes + sizeof(std::uint64_t);
  // Empty if the value is not a handle. The first form does not take the bytes of a flat string.
  static std::optional<std::uint64_t> id_of(ByteView handle);
  static std::optional<std::uint64_t> id_of(Type stored_type, ByteView handle) {
    return stored_type == Type::kString ? std::nullopt : id_of(handle);
  }
  Bytes handle() const;

  // Of a copy: makes it another collection.
  void move_to(std::uint64_t id);
  // When it moves to another table.
  void set_room(const ChunkRoom& room) {
    order_.set_room(room);
    names_.set_room(room);
  }
  // For a checkpoint: hands over the chunks that changed, and answers the row's value.
  Bytes write(const Chunks::Put& put, const Chunks::Gone& gone);
  std::vector<std::uint32_t> rows() const;  // numbers of those that the disk has of it
  // Of the elements in the chunk with that number.
  Type type_of(std::uint32_t number) const {
    return number % 2 == 1 ? type_ : has_scores(type_) ? kScoreIndexChunk : kSortedMapChunk;
  }
  bool restore(std::uint32_t number, const ColdRow& asked, std::optional<ByteView> stored);
  // As Chunks::evict; places go on behind those of the first sequence. 0: it went through all.
  std::uint64_t evict(std::uint64_t place, bool& any);
  // Hands its chunks over to be freed in slices. Returns false if it is small enough to keep them.
  bool leave(std::vector<boost::intrusive_ptr<Chunks::Node>>& loose);

 private:
  friend class ChunkDigests;
  friend class FieldTtls;
  friend class MemberFinder;
  friend class Rewriter;
  friend class Scrubber;
  friend class SparseString;
  friend class Stream;
  friend class StreamEditor;
  Large(const ChunkRoom& room, std::uint64_t id, Type type, std::uint8_t marks);
  std::uint64_t place_of(double score, ByteView name) const;
  std::uint64_t stream_digest() const;
  void write_stream(const Chunks::Put& put, const Chunks::Gone& gone, Bytes& record);
  // Begins to read what write() returned: a collection without chunks, and its expected digest.
  static std::pair<Large, std::uint64_t> load_head(const ChunkRoom& room, Type type,
                                                   Reader& record);
  void load_stream_header(Reader& record);
  bool load_stream(Reader& record, LoadedChunks& chunks);
  // Loads the chunks of sorted maps, which the key's record does not list.
  bool load_sorted(LoadedCollection::Numbered& chunks);

  Type type_;
  std::uint8_t marks_;
  std::uint64_t id_;
  Chunks order_;
  Chunks names_;  // of a sorted set: member and score, as a hash has them; else a sorted map
  StreamHeader stream_;
};

// Looks for many names in a set or sorted set that does not change meanwhile. Any order works.
// In the order of Large::scan(), it is a merge: the search continues after the previous match.
class MemberFinder {
 public:
  explicit MemberFinder(const Elements& set) : set_(set) {}

  bool contains(ByteView name);

 private:
  Elements set_;
  Chunks::Part chunk_;
  ByteView rest_;  // of a chunk, after the previous match
};

inline std::optional<std::uint64_t> Large::id_of(ByteView handle) {
  if (handle.size() < kHandleBytes || (handle[Elements::kHeadBytes - 1] & Packed::kLarge) == 0) {
    return std::nullopt;
  }
  std::uint64_t id = 0;
  std::memcpy(&id, handle.data() + Elements::kHeadBytes, sizeof id);
  return id;
}

template <class Before>
std::size_t Elements::lower(std::optional<double> score, const Before& is_before,
                            std::size_t first) const {
  if (large_ != nullptr) {
    return std::max<std::size_t>(large_->lower(score, is_before), first);
  }
  auto place = first;
  for (auto element = from(first); element != end() && is_before(*element); ++element) {
    ++place;
  }
  return place;
}

// Of a member, from the sequence that goes by names.
inline double score_in(const Element& member) { return Reader(member.value).fixed<double>(); }

template <class Visit>
std::uint64_t Large::scan(std::uint64_t cursor, std::size_t count, const Visit& visit) const {
  constexpr unsigned kDropped = 16;  // bits of the hash, so that cursors stay below 2^48
  const auto& names = has_scores(type_) ? names_ : order_;
  const auto type = has_scores(type_) ? kScoreIndexChunk : type_;
  const auto position = [](const Element& element) { return order_of(element.name) >> kDropped; };
  const auto is_before = [&](const Element& element) { return position(element) < cursor; };
  auto place = cursor << kDropped >> kDropped == cursor
                   ? names.lower(cursor << kDropped, is_before).place
                   : names.size();  // none of ours
  std::uint64_t last = 0;
  for (std::size_t seen = 0; place < names.size();) {
    const auto part = names.part(place);
    auto offset = part.index->skip(type, part.bytes, 0, {0, place - part.first});
    for (; offset < part.bytes.size(); ++place, ++seen) {
      auto element = read_element(type, part.bytes, offset);
      if (seen + 1 >= count) {  // a page does not end between equal positions
        const auto here = position(element);
        if (seen >= count && here != last) {
          return here;
        }
        last = here;
      }
      offset = element.end;
      if (has_scores(type_)) {
        element.score = score_in(element);
      }
      visit(element);
    }
  }
  return 0;
}

}  // namespace kvorum::kv
