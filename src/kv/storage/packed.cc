#include "kv/storage/packed.h"

#include "base/check.h"
#include "base/codec.h"
#include "base/work_containers.h"
#include "kv/number.h"
#include "kv/storage/large.h"

namespace kvorum::kv {
namespace {

// Where Redis 7.0 leaves its small encodings.
constexpr std::size_t kSmallCount = 512;
constexpr std::size_t kSmallScored = 128;
constexpr std::size_t kSmallBytes = 64;

constexpr std::size_t kMaxElementHeadBytes = 18;  // a score and two lengths

}  // namespace

void on_damaged_element() { CHECK(false, "a collection's bytes are damaged"); }

void put_element(Bytes& out, Type type, const Element& element) {
  const auto bytes = element.name.size() + element.value.size();
  work::charge_element(bytes);
  work::make_room(out, bytes + kMaxElementHeadBytes);
  if (has_scores(type)) {
    put_fixed(out, element.score);
  }
  put_bytes(out, element.name);
  if (has_values(type)) {
    put_bytes(out, element.value);
  }
}

Elements::Iterator& Elements::Iterator::operator++() {
  work::charge(work::kElementNs);
  const auto place = element_.end;
  if (next_ == bytes_.size() && large_ != nullptr && place < large_->size()) {
    bytes_ = large_->part(place).bytes;
    next_ = 0;
  }
  done_ = next_ == bytes_.size();
  if (!done_) {
    element_ = read_element(type_, bytes_, next_);
    next_ = element_.end;
    if (large_ != nullptr) {
      element_.begin = place;
      element_.end = place + 1;
    }
  }
  return *this;
}

Elements::Elements(const Large& large) : type_(large.type()), large_(&large) {}

Elements::Iterator Elements::from(std::size_t place) const {
  if (place >= size()) {
    return {type_, nullptr, {}, 0, 0};
  }
  const auto part = large_ != nullptr ? large_->part(place) : Chunks::Part{bytes_, 0};
  const Span skipped{0, place - part.first};
  const auto next = large_ != nullptr ? part.index->skip(type_, part.bytes, 0, skipped)
                                      : ChunkIndex().skip(type_, bytes_, kHeadBytes, skipped);
  return {type_, large_, part.bytes, next, place};
}

std::size_t Elements::size() const {
  Reader reader(bytes_);
  return large_ != nullptr ? large_->size() : bytes_.empty() ? 0 : reader.fixed<std::uint32_t>();
}

std::uint8_t Elements::marks() const {
  return large_ != nullptr ? large_->marks()
         : bytes_.empty()  ? 0
                           : static_cast<std::uint8_t>(bytes_[kHeadBytes - 1]);
}

std::optional<Element> Elements::find(ByteView name) const {
  if (large_ != nullptr && !is_sequence(type_)) {
    return large_->find(name);
  }
  for (const auto& element : *this) {
    if (element.name == name) {
      return element;
    }
  }
  return std::nullopt;
}

void Packed::open() {
  if (bytes_.empty()) {
    bytes_.resize(Elements::kHeadBytes);
  }
}

void Packed::set_size(std::size_t size) {
  const auto count = static_cast<std::uint32_t>(size);
  std::memcpy(bytes_.data(), &count, sizeof count);
}

std::uint8_t Packed::marks_with(Type type, std::uint8_t marks, std::size_t count,
                                const Element& added) {
  if (is_plain_set(type)) {
    if (marks == 0 && !parse_integer(added.name)) {
      marks |= kTexts;
    }
    return count > kSmallCount ? marks | kBig : marks;
  }
  const bool is_long = added.name.size() > kSmallBytes || added.value.size() > kSmallBytes;
  const auto most = has_scores(type) ? kSmallScored : kSmallCount;
  return count > most || is_long ? marks | kBig : marks;
}

void Packed::grown(const Element& added) {
  const auto count = size() + 1;
  set_size(count);
  bytes_[Elements::kHeadBytes - 1] =
      static_cast<char>(marks_with(type_, elements().marks(), count, added));
}

Packed Packed::emptied(const Elements& elements) {
  Packed empty(elements.type());
  if (elements.size() > 0) {
    empty.open();
    empty.bytes_[Elements::kHeadBytes - 1] = static_cast<char>(elements.marks());
  }
  return empty;
}

void Packed::append(const Element& element) {
  open();
  put_element(bytes_, type_, element);
  grown(element);
}

void Packed::append_rest(const Elements& list) {
  const auto count = size() + list.size();
  bytes_.append(list.bytes().substr(Elements::kHeadBytes));
  set_size(count);
}

void Packed::insert(std::size_t at, ByteView name) {
  open();
  Bytes piece;
  put_bytes(piece, name);
  bytes_.insert(at, piece);
  grown({name, {}});
}

void Packed::insert_scored(double score, ByteView name) {
  open();
  auto at = bytes_.size();
  for (const auto& element : elements()) {
    if (element.score > score || (element.score == score && element.name > name)) {
      at = element.begin;
      break;
    }
  }
  Bytes piece;
  put_element(piece, type_, {name, {}, score});
  bytes_.insert(at, piece);
  grown({name, {}});
}

void Packed::set_value(const Element& element, ByteView value) {
  Bytes piece;
  put_element(piece, type_, {element.name, value});
  bytes_.replace(element.begin, element.end - element.begin, piece);
  if (value.size() > kSmallBytes) {
    bytes_[Elements::kHeadBytes - 1] |= kBig;
  }
}

void Packed::erase(Span places) {
  if (places.size() > 0) {
    auto at = elements().from(places.first);
    const auto begin = at->begin;
    for (auto left = places.size() - 1; left > 0; --left) {
      ++at;
    }
    erase(begin, at->end, places.size());
  }
}

void Packed::erase(std::size_t begin, std::size_t end, std::size_t count) {
  const auto left = size() - count;
  bytes_.erase(begin, end - begin);
  set_size(left);
}

}  // namespace kvorum::kv
