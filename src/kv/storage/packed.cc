#include "kv/storage/packed.h"

#include "base/check.h"
#include "base/codec.h"
#include "base/short_bytes.h"
#include "base/work_containers.h"
#include "kv/base/number.h"
#include "kv/storage/large.h"

namespace kvorum::kv {
namespace {

// Where Redis 7.0 leaves its small encodings.
constexpr std::size_t kSmallCount = 512;
constexpr std::size_t kSmallScored = 128;
constexpr std::size_t kSmallBytes = 64;

constexpr std::size_t kMaxElementHeadBytes = 18;  // a score and two lengths
constexpr std::size_t kSpareBufferBytes = 120;

bool is_short_element(const Element& element) {
  return std::max(element.name.size(), element.value.size()) <= PackedElement::kMaxShortBytes;
}

std::size_t short_element_bytes(Type type, const Element& element) {
  return (has_scores(type) ? sizeof element.score : 0) + 1 + element.name.size() +
         (has_values(type) ? 1 + element.value.size() : 0);
}

void write_short_element(char* to, Type type, const Element& element) {
  if (has_scores(type)) {
    std::memcpy(to, &element.score, sizeof element.score);
    to += sizeof element.score;
  }
  *to = static_cast<char>(element.name.size());
  to = copy_short(element.name, to + 1);
  if (has_values(type)) {
    *to = static_cast<char>(element.value.size());
    copy_short(element.value, to + 1);
  }
}

}  // namespace

void on_damaged_element() { CHECK(false, "a collection's bytes are damaged"); }

ByteView read_long_piece(const char* at, const char* end) {
  Reader reader(at < end ? ByteView(at, end) : ByteView());
  const auto piece = reader.bytes();
  if (!reader.ok()) {
    on_damaged_element();
  }
  return piece;
}

std::size_t skip_elements(Type type, ByteView elements, std::size_t offset, std::size_t count) {
  const auto end = with_element_format(type, [=](auto format) {
    auto at = offset;
    for (auto left = count; left > 0 && at < elements.size(); --left) {
      at = decode_element(format, elements, at).end;
    }
    return at;
  });
  work::charge_bytes(end - offset);
  return end;
}

void put_element(Bytes& out, Type type, const Element& element) {
  const auto bytes = element.name.size() + element.value.size();
  work::charge_element(bytes);
  work::make_room(out, bytes + kMaxElementHeadBytes);
  if (is_short_element(element)) {
    return write_short_element(extend_by(out, short_element_bytes(type, element)), type, element);
  }
  if (has_scores(type)) {
    put_fixed(out, element.score);
  }
  put_bytes(out, element.name);
  if (has_values(type)) {
    put_bytes(out, element.value);
  }
}

PackedElement::PackedElement(Type type, const Element& element) {
  if (!is_short_element(element)) {
    long_.reserve(element.name.size() + element.value.size() + kMaxElementHeadBytes);
    put_element(long_, type, element);
    return;
  }
  size_ = short_element_bytes(type, element);
  work::charge_element(size_);
  write_short_element(short_.data(), type, element);
}

Elements::Iterator::Iterator(Type type, const Large* large, ByteView bytes, std::size_t next,
                             std::size_t place)
    : type_(type), large_(large), bytes_(bytes), next_(next) {
  element_.end = place;
  ++*this;
}

bool Elements::Iterator::enter_next_chunk() {
  work::charge(work::kElementNs);
  if (large_ == nullptr || element_.end >= large_->size()) {
    return false;
  }
  bytes_ = large_->part(element_.end).bytes;
  next_ = 0;
  return !bytes_.empty();
}

Elements::Elements(const Large& large) : type_(large.type()), large_(&large) {}

Elements::Iterator Elements::from(std::size_t place) const {
  if (place >= size()) {
    return {type_, nullptr, {}, 0, 0};
  }
  const auto part = large_ != nullptr ? large_->part(place) : Chunks::Part{bytes_, 0};
  const Span skipped{0, place - part.first};
  const auto next = large_ != nullptr ? part.index->skip(type_, part.bytes, 0, skipped)
                                      : skip_elements(type_, bytes_, kHeadBytes, place);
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
  if (large_ != nullptr) {
    return large_->find(name);
  }
  const auto [offset, skipped] = with_element_format(type_, [bytes = bytes_, name](auto format) {
    auto at = kHeadBytes;
    std::int64_t count = 0;
    for (; at < bytes.size(); ++count) {
      const auto element = decode_element(format, bytes, at);
      if (same_bytes(element.name, name)) {
        break;
      }
      at = element.end;
    }
    return std::pair(at, count);
  });
  work::charge(kElementDecodeNs * skipped);
  work::charge_bytes(offset - kHeadBytes);
  return offset < bytes_.size() ? std::optional(read_element(type_, bytes_, offset)) : std::nullopt;
}

void Packed::assign(ByteView bytes) {
  bytes_.reserve(bytes.size() + kSpareBufferBytes);
  bytes_ = bytes;
}

void Packed::open() {
  if (bytes_.empty()) {
    bytes_.reserve(kSpareBufferBytes);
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
  bytes_.insert(at, PackedElement(type_, {name, {}}).bytes());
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
  bytes_.insert(at, PackedElement(type_, {name, {}, score}).bytes());
  grown({name, {}});
}

void Packed::set_value(const Element& element, ByteView value) {
  const PackedElement packed(type_, {element.name, value});
  bytes_.replace(element.begin, element.end - element.begin, packed.bytes());
  if (value.size() > kSmallBytes) {
    bytes_[Elements::kHeadBytes - 1] |= kBig;
  }
}

void Packed::erase(Span places) {
  if (places.size() > 0) {
    const auto begin = skip_elements(type_, bytes_, Elements::kHeadBytes, places.first);
    erase(begin, skip_elements(type_, bytes_, begin, places.size()), places.size());
  }
}

void Packed::erase(std::size_t begin, std::size_t end, std::size_t count) {
  const auto left = size() - count;
  bytes_.erase(begin, end - begin);
  set_size(left);
}

void sort_scored(std::vector<Scored>& members) {
  if (!std::is_sorted(members.begin(), members.end(), work::charging(std::less<>()))) {
    work::sort(members);
  }
}

Packed sorted(const Elements& like, std::vector<Scored> members) {
  sort_scored(members);
  auto set = Packed::emptied(like);
  for (const auto& [score, member] : members) {
    set.append(Element{member, {}, score});
  }
  return set;
}

}  // namespace kvorum::kv
