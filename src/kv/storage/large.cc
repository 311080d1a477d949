#include "kv/storage/large.h"

#include <algorithm>
#include <array>
#include <bit>

#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/short_bytes.h"
#include "base/work_containers.h"
#include "kv/storage/field_ttls.h"

namespace kvorum::kv {
namespace {

// Hashes of names, then the names.
class NameOrder {
 public:
  explicit NameOrder(ByteView name) : hash_(order_of(name)), name_(name) {}
  bool operator()(const Element& other) const {
    const auto hash = order_of(other.name);
    return hash < hash_ || (hash == hash_ && other.name < name_);
  }
  // Where it is, or would be.
  Chunks::Reached in(const Chunks& names) const { return names.lower(hash_, *this); }

 private:
  std::uint64_t hash_;
  ByteView name_;
};

Bytes packed_score(double score) {
  Bytes bytes;
  put_fixed(bytes, score);
  return bytes;
}

// Fills an empty sequence piece by piece, so that there is never a second copy of all elements.
class SequenceBuilder {
 public:
  SequenceBuilder(Chunks& target, Type type) : target_(target), type_(type) {}

  void add(const Element& element) {
    put_element(piece_, type_, element);
    if (piece_.size() >= kPieceBytes) {
      flush();
    }
  }
  void flush() {
    if (!piece_.empty()) {
      target_.insert(target_.size(), piece_);
      piece_.clear();
    }
  }

 private:
  static constexpr std::size_t kPieceBytes = std::size_t{128} << 10;

  Chunks& target_;
  Type type_;
  Bytes piece_;
};

// In the order of the names' hashes. A sorted set's scores become the values of a hash.
void fill_by_names(const Elements& from, Chunks& target) {
  struct Named {
    std::uint64_t hash;
    ByteView name;
    ByteView value;
    double score;
  };
  std::vector<Named> all;
  all.reserve(from.size());
  for (const auto& element : from) {
    all.push_back({order_of(element.name), element.name, element.value, element.score});
  }
  work::sort(all, [](const Named& a, const Named& b) {
    return a.hash != b.hash ? a.hash < b.hash : a.name < b.name;
  });
  const bool scored = has_scores(from.type());
  SequenceBuilder builder(target, scored ? kScoreIndexChunk : from.type());
  for (const auto& one : all) {
    scored ? builder.add({one.name, packed_score(one.score)}) : builder.add({one.name, one.value});
  }
  builder.flush();
}

// RESTORE accepts members of equal score in any order, but searches in the tree need them sorted.
void fill_by_scores(const Elements& from, Chunks& target) {
  std::vector<std::pair<double, ByteView>> members;
  members.reserve(from.size());
  for (const auto& element : from) {
    members.emplace_back(element.score, element.name);
  }
  if (!std::is_sorted(members.begin(), members.end(), work::charging(std::less<>()))) {
    work::sort(members);
  }
  SequenceBuilder builder(target, from.type());
  for (const auto& [score, name] : members) {
    builder.add({name, {}, score});
  }
  builder.flush();
}

void fill_in_order(const Elements& from, Chunks& target) {
  SequenceBuilder builder(target, from.type());
  for (const auto& element : from) {
    builder.add(element);
  }
  builder.flush();
}

Chunks::Branch* chunk_in(LoadedCollection::Numbered& chunks, std::uint32_t number) {
  const auto at = std::lower_bound(chunks.begin(), chunks.end(), number,
                                   [](const auto& one, std::uint32_t n) { return one.first < n; });
  return at != chunks.end() && at->first == number ? &at->second : nullptr;
}

}  // namespace

std::uint64_t index_difference(Type type, std::uint32_t number, ByteView elements) {
  const bool is_index = type == kScoreIndexChunk && number % 2 == 0;
  std::uint64_t sum = 0;
  for (std::size_t at = 0; (is_index || has_scores(type)) && at < elements.size();) {
    const auto member = decode_element(type, elements, at);
    const std::array both = {order_of(member.name),
                             order_of(is_index ? score_in(member) : member.score)};
    const auto bytes = std::bit_cast<std::array<char, sizeof both>>(both);
    sum += checksum({bytes.data(), bytes.size()});
    at = member.end;
  }
  return is_index ? -sum : sum;
}

const Chunks::Branch& LoadedCollection::add(Type type, std::uint32_t number, ByteView elements,
                                            bool cold) {
  difference += index_difference(type, number, elements);
  return chunks.emplace_back(number, Chunks::load(type, number, elements, cold)).second;
}

Large::Large(const ChunkRoom& room, std::uint64_t id, Type type, std::uint8_t marks)
    : type_(type),
      marks_(marks),
      id_(id),
      order_(room, type, id, 1),
      names_(room, type_of(2), id, 2) {}

Large::Large(const ChunkRoom& room, std::uint64_t id, const Elements& from)
    : Large(room, id, from.type(), from.marks()) {
  if (has_scores(type_)) {
    fill_by_scores(from, order_);
  } else if (is_sequence(type_)) {
    fill_in_order(from, order_);
  } else {
    fill_by_names(from, order_);
  }
  if (has_scores(type_)) {
    fill_by_names(from, names_);
  }
}

std::uint64_t Large::digest() const {
  if (has_stream_layout(type_)) {
    return stream_digest();
  }
  const auto field_ttls = is_map(type_) ? std::rotl(names_.sums().digest, 32) : 0;
  return order_.sums().digest + marks_ * order_.sums().power + field_ttls;
}

std::size_t Large::memory_bytes() const {
  return sizeof(Large) + Chunks::memory_of(order_.sums()) + Chunks::memory_of(names_.sums());
}

namespace {

Chunks::Part chunk_with_name(const Chunks& names, ByteView name, std::uint64_t hash) {
  return names.last_from(hash, [name](const Element& first) { return first.name <= name; });
}

// In a trial it finds nothing in a cold chunk.
std::optional<Element> find_in(const Chunks& names, Type type, ByteView name) {
  const auto hash = order_of(name);
  const auto chunk = chunk_with_name(names, name, hash);
  auto found =
      chunk.index != nullptr ? chunk.index->find(type, chunk.bytes, name, hash) : std::nullopt;
  if (found) {
    found->begin += chunk.first;
    found->end += chunk.first;
  }
  return found;
}

// The position of a sorted set's member among its names. Only a trial can fail to find it.
std::uint64_t place_of_member(const Chunks& names, ByteView name) {
  const auto found = find_in(names, kScoreIndexChunk, name);
  return found ? found->begin : NameOrder(name).in(names).place;
}

// A position from another source, or from before a change, would edit the wrong member.
void check_found_member(const Chunks& names, const Element& member) {
  const auto chunk = names.part(member.begin);
  const auto offset =
      chunk.index->skip(kScoreIndexChunk, chunk.bytes, 0, {0, member.begin - chunk.first});
  const auto stored = decode_element(kScoreIndexChunk, chunk.bytes, offset);
  CHECK(
      same_bytes(stored.name, member.name) && order_of(score_in(stored)) == order_of(member.score),
      "a member must come from find(), after the last change");
}

}  // namespace

std::uint64_t Large::place_of(double score, ByteView name) const {
  return lower(score, [&](const Element& other) {
    return other.score < score || (other.score == score && other.name < name);
  });
}

// The chunk's index finds the name with fewer reads than a search by score.
std::uint64_t Large::rank(const Element& member) const {
  const auto chunk = order_.last_from(order_of(member.score), [&](const Element& first) {
    return first.score < member.score || (first.score == member.score && first.name <= member.name);
  });
  const auto found = chunk.index != nullptr
                         ? chunk.index->find(type_, chunk.bytes, member.name, order_of(member.name))
                         : std::nullopt;
  return chunk.first + (found ? found->begin : 0);  // only a trial can fail to find it
}

std::optional<Element> Large::find(ByteView name) const {
  if (!has_scores(type_)) {
    return find_in(order_, type_, name);
  }
  auto found = find_in(names_, kScoreIndexChunk, name);
  if (found) {
    found->score = score_in(*found);
    found->value = {};
  }
  return found;
}

bool MemberFinder::contains(ByteView name) {
  const auto* const large = set_.large();
  if (large == nullptr || large->size() == 0) {
    return set_.find(name).has_value();
  }
  const bool scored = has_scores(set_.type());
  const auto type = scored ? kScoreIndexChunk : set_.type();
  if (!rest_.empty()) {
    if (auto next = read_element(type, rest_, 0); same_bytes(next.name, name)) {
      rest_.remove_prefix(next.end);
      return true;
    }
  }
  work::charge(work::kElementNs);
  const auto hash = order_of(name);
  if (hash <= chunk_.above || hash >= chunk_.below) {
    chunk_ = chunk_with_name(scored ? large->names_ : large->order_, name, hash);
  }
  const auto found = chunk_.index->find(type, chunk_.bytes, name, hash);
  if (found) {
    const auto last = has_values(type) ? found->value : found->name;
    rest_ = {last.data() + last.size(), chunk_.bytes.data() + chunk_.bytes.size()};
  }
  return found.has_value();
}

void Large::add(const Element& element) {
  marks_ = Packed::marks_with(type_, marks_, size() + 1, element);
  const PackedElement packed(type_, element);
  if (is_sequence(type_)) {
    order_.push_back(packed.bytes());
  } else if (has_scores(type_)) {
    order_.insert(place_of(element.score, element.name), packed.bytes());
    const PackedElement named(kScoreIndexChunk, {element.name, packed_score(element.score)});
    names_.insert(NameOrder(element.name).in(names_).place, named.bytes());
  } else {
    order_.insert(NameOrder(element.name).in(order_).place, packed.bytes());
  }
}

void Large::insert(std::size_t place, ByteView name) {
  marks_ = Packed::marks_with(type_, marks_, size() + 1, {name, {}});
  const PackedElement packed(type_, {name, {}});
  place == 0 ? order_.push_front(packed.bytes()) : order_.insert(place, packed.bytes());
}

void Large::set_name(const Element& element, ByteView name) {
  marks_ = Packed::marks_with(type_, marks_, size(), {name, {}});
  order_.replace(element.begin, PackedElement(type_, {name, {}}).bytes());
}

void Large::set_value(const Element& element, ByteView value) {
  marks_ = Packed::marks_with(type_, marks_, size(), {element.name, value});
  if (value != element.value) {  // otherwise the next checkpoint need not write the chunk
    order_.replace(element.begin, PackedElement(type_, {element.name, value}).bytes());
  }
}

void Large::set_score(const Element& element, double score) {
  // These are copies, because the changes below invalidate the element's name.
  const PackedElement scored(type_, {element.name, {}, score});
  const PackedElement named(kScoreIndexChunk, {element.name, packed_score(score)});
  const PackedElement found(kScoreIndexChunk, {element.name, packed_score(element.score)});
  const auto from = rank(element);
  auto to = place_of(score, element.name);
  to -= to > from ? 1 : 0;
  if (!names_.overwrite(element.begin, named.bytes(), found.bytes())) {
    check_found_member(names_, element);
    names_.replace(element.begin, named.bytes());
  }
  if (to == from) {
    order_.replace(from, scored.bytes());
  } else {
    order_.erase(from, 1);
    order_.insert(to, scored.bytes());
  }
}

void Large::erase(const Element& element) {
  if (is_map(type_)) {
    FieldTtls::set(*this, element.name, std::nullopt);
  }
  if (has_scores(type_)) {
    check_found_member(names_, element);
    order_.erase(rank(element), 1);
  }
  (has_scores(type_) ? names_ : order_).erase(element.begin, 1);
}

void Large::erase(Span places) {
  constexpr std::size_t kKeptPerErased = 4;  // members that stay for each one that goes
  const bool many = kKeptPerErased * places.size() > size() - places.size() && cold() == 0;
  if (has_scores(type_) && many) {  // sooner than finding each
    order_.erase(places.first, places.size());
    names_.erase(0, names_.size());
    return fill_by_names(Elements(*this), names_);
  }
  if (has_scores(type_)) {
    auto element = Elements(*this).from(places.first);
    for (auto left = places.size(); left > 0; --left, ++element) {
      names_.erase(place_of_member(names_, element->name), 1);
    }
  }
  order_.erase(places.first, places.size());
}

Bytes Large::handle() const {
  Bytes bytes(Elements::kHeadBytes - 1, '\0');
  bytes.push_back(static_cast<char>(marks_ | Packed::kLarge));
  put_fixed(bytes, id_);
  return bytes;
}

void Large::move_to(std::uint64_t id) {
  id_ = id;
  order_.move_to(id);
  names_.move_to(id);
}

Bytes Large::write(const Chunks::Put& put, const Chunks::Gone& gone) {
  auto bytes = handle();
  put_fixed(bytes, digest());
  if (has_stream_layout(type_)) {
    write_stream(put, gone, bytes);
    return bytes;
  }
  for (auto* sequence : {&order_, &names_}) {
    std::vector<std::uint32_t> numbers;
    sequence->write(put, gone, numbers);
    if (sequence == &names_ && is_map(type_)) {
      numbers.clear();  // see load_sorted()
    }
    put_varint(bytes, numbers.size());
    for (const auto number : numbers) {
      put_fixed(bytes, number);
    }
  }
  return bytes;
}

std::pair<Large, std::uint64_t> Large::load_head(const ChunkRoom& room, Type type, Reader& record) {
  const auto marks = Elements(type, record.rest()).marks() & ~Packed::kLarge;
  if (type == kPageChunk && marks == Packed::kSparsePages) {
    type = kSortedMapChunk;
  }
  record.take(Elements::kHeadBytes);
  const auto id = record.fixed<std::uint64_t>();
  const auto digest = record.fixed<std::uint64_t>();
  return {Large(room, id, type, static_cast<std::uint8_t>(marks)), digest};
}

std::optional<Large> Large::load(const ChunkRoom& room, Type type, ByteView stored,
                                 LoadedChunks& chunks) {
  Reader reader(stored);
  auto [large, digest] = load_head(room, type, reader);
  if (has_stream_layout(large.type_)) {
    const bool intact = large.load_stream(reader, chunks) && large.digest() == digest;
    return intact ? std::optional(std::move(large)) : std::nullopt;
  }
  auto found = chunks.extract(large.id_);
  if (found.empty() || found.mapped().difference != 0) {
    return std::nullopt;
  }
  auto& unlisted = found.mapped().chunks;
  std::sort(unlisted.begin(), unlisted.end(),
            [](const auto& a, const auto& b) { return a.first < b.first; });
  for (auto* sequence : {&large.order_, &large.names_}) {
    std::vector<Chunks::Branch> row;
    for (auto left = reader.varint(); left > 0; --left) {
      auto* chunk = chunk_in(unlisted, reader.fixed<std::uint32_t>());
      if (chunk == nullptr || chunk->node == nullptr) {
        return std::nullopt;
      }
      row.push_back(std::move(*chunk));
    }
    sequence->load(std::move(row));
  }
  std::erase_if(unlisted, [](const auto& one) { return one.second.node == nullptr; });
  const bool whole = reader.done() &&
                     (is_map(type) ? large.load_sorted(unlisted) : unlisted.empty()) &&
                     large.digest() == digest;
  return whole ? std::optional(std::move(large)) : std::nullopt;
}

std::vector<std::uint32_t> Large::rows() const {
  std::vector<std::uint32_t> numbers;
  order_.add_rows(numbers);
  names_.add_rows(numbers);
  return numbers;
}

bool Large::restore(std::uint32_t number, const ColdRow& asked, std::optional<ByteView> stored) {
  return (number % 2 == 1 ? order_ : names_).restore(number, asked, stored);
}

std::uint64_t Large::evict(std::uint64_t place, bool& any) {
  const auto first = order_.size();
  if (place < first) {
    place = order_.evict(place, any);
  } else if (place - first < names_.size()) {
    place = first + names_.evict(place - first, any);
  }
  return place < first + names_.size() ? place : 0;
}

bool Large::leave(std::vector<boost::intrusive_ptr<Chunks::Node>>& loose) {
  constexpr std::size_t kMaxElementsFreedAtOnce = 64;
  if (order_.size() + names_.size() <= kMaxElementsFreedAtOnce) {
    return false;
  }
  order_.leave(loose);
  names_.leave(loose);
  return true;
}

}  // namespace kvorum::kv
