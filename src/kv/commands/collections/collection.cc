// How commands change a key's collection, however it is kept.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "kv/commands/call.h"
#include "kv/legacy/rules.h"

namespace kvorum::kv {
namespace {

bool put_value(const CallStep& step, const Spot& spot, const Packed& value,
               std::optional<WallMs> deadline) {
  if (value.size() == 0) {
    if (spot.row != nullptr) {
      step.target->erase(spot);
    }
    return true;
  }
  if (!legacy::keeps_collections_packed(step.command) && step.table.is_large(value.bytes())) {
    step.target->put(spot, step.target->make_large(value.elements()), step.version, deadline);
    return true;
  }
  if (value.bytes().size() > std::min(step.max_value_bytes, Row::kMaxBytes)) {
    refuse(step, ErrorCode::kTooLong);
    return false;
  }
  step.target->put(spot, value.bytes(), step.version, deadline, value.type());
  return true;
}

// False: it is of another type, and that was answered.
bool check_type(const CallStep& step, const Row* row, Type type) {
  if (row != nullptr && row->type() != type) {
    refuse(step, ErrorCode::kWrongType);
    return false;
  }
  return true;
}

}  // namespace

std::optional<Elements> elements_of(const CallStep& step, ByteView key, Type type) {
  const auto* const row = step.table.find(key);
  return !check_type(step, row, type) ? std::nullopt
         : row == nullptr             ? std::optional(Elements(type, {}))
                                      : std::optional(step.table.elements(*row));
}

std::optional<Collection> open(const CallStep& step, ByteView key, Type type) {
  auto spot = step.table.look(step.ref_of(key));
  if (is_map(type) && spot.row != nullptr && step.table.expiring_hashes().is_due(step.now)) {
    // Any argument may name a field. HINCRBYFLOAT must change nothing if it fails.
    const bool is_float = step.command.number == static_cast<std::int64_t>(Call::hincrbyfloat);
    const std::span names(step.command.args.data() + 1, is_float ? 1 : step.count() - 1);
    if (expire_named_fields(*step.target, spot, names, step.now, step.version)) {
      spot = step.table.look(key);
    }
  }
  return check_type(step, spot.row, type)
             ? std::optional<Collection>(std::in_place, step, spot, type)
             : std::nullopt;
}

bool replace(const CallStep& step, ByteView key, const Packed& value,
             std::optional<WallMs> deadline) {
  const MemoryNeed need{.working = value.size() * kWorkElementBytes + value.bytes().size(),
                        .output = value.bytes().size()};
  return reserve_memory(step.table, need) &&
         put_value(step, step.target->look(step.ref_of(key)), value, deadline);
}

void erase(const CallStep& step, ByteView key) {
  if (const auto spot = step.target->look(key); spot.row != nullptr) {
    step.target->erase(spot);
  }
}

Collection::Collection(const CallStep& step, const Spot& spot, Type type)
    : step_(&step), spot_(spot), packed_(type) {
  const auto* const row = spot.row;
  large_ = row != nullptr ? step.table.large(*row) : nullptr;
  if (row != nullptr && large_ == nullptr) {
    packed_.assign(row->value());
  }
}

// On trial a command may find that it has changed nothing.
Collection::~Collection() {
  if (changed_ != nullptr) {
    keep(*step_, *this);
  }
}

// Nothing is refused from here on.
Large& Collection::changed() {
  if (changed_ == nullptr) {
    changed_ = &step_->target->change(step_->target->refresh(spot_));
  }
  return *changed_;
}

void Collection::add(const Element& element) {
  if (large_ != nullptr) {
    changed().add(element);
  } else if (has_scores(packed_.type())) {
    packed_.insert_scored(element.score, element.name);
  } else {
    packed_.append(element);
  }
}

void Collection::add_first(ByteView element) {
  if (large_ == nullptr && packed_.size() == 0) {
    return packed_.append(element);
  }
  insert(large_ != nullptr ? 0 : Elements::kHeadBytes, element);
}

void Collection::insert(std::size_t at, ByteView element) {
  large_ != nullptr ? changed().insert(at, element) : packed_.insert(at, element);
}

void Collection::replace(const Element& old, ByteView element) {
  if (large_ != nullptr) {
    return changed().set_name(old, element);
  }
  const auto at = old.begin;
  packed_.erase(old);
  packed_.insert(at, element);
}

void Collection::set_field(ByteView field, const std::optional<Element>& old, ByteView value) {
  if (!old) {
    return add({field, value});
  }
  large_ != nullptr ? changed().set_value(*old, value) : packed_.set_value(*old, value);
}

void Collection::set_deadline(ByteView field, std::optional<WallMs> deadline) {
  if (deadline) {
    make_large();
  }
  if (large_ != nullptr) {
    FieldTtls::set(changed(), field, deadline);
  }
}

void Collection::make_large() {
  if (large_ != nullptr) {
    return;
  }
  auto& table = *step_->target;
  auto large = table.make_large(packed_.elements());
  const auto spot = table.refresh(spot_);
  table.put(spot, std::move(large), step_->version,
            spot.row != nullptr ? table.deadline(*spot.row) : std::nullopt);
  large_ = table.large(*table.refresh(spot_).row);
}

void Collection::set_score(const Element& member, double score) {
  if (large_ != nullptr) {
    return changed().set_score(member, score);
  }
  const Bytes name(member.name);
  packed_.erase(member);
  packed_.insert_scored(score, name);
}

void Collection::erase(const Element& element) {
  large_ != nullptr ? changed().erase(element) : packed_.erase(element);
}

void Collection::erase(Span places) {
  large_ != nullptr ? changed().erase(places) : packed_.erase(places);
}

bool keep(const CallStep& step, Collection& collection) {
  const auto& spot = step.target->refresh(collection.spot_);
  if (collection.large_ == nullptr) {
    return put_value(step, spot, collection.packed_,
                     spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
  }
  collection.changed();
  collection.changed_ = nullptr;
  step.target->changed(spot, step.version);
  if (collection.size() == 0) {
    step.target->erase(step.target->refresh(collection.spot_));
  }
  return true;
}

void remove_named(const CallStep& step, Type type) {
  auto collection = open(step, step.arg(0), type);
  if (!collection) {
    return;
  }
  const auto before = collection->size();
  if (auto* const packed = collection->packed();
      packed != nullptr && step.count() > 1 + kFewNames) {
    const Names names(step, 1);
    auto after = Packed::emptied(packed->elements());
    for (const auto& element : packed->elements()) {
      if (names.find(element.name) == 0) {
        after.append(element);
      }
    }
    *packed = std::move(after);
  } else {
    for (std::size_t i = 1; i < step.count() && collection->size() > 0; ++i) {
      if (const auto found = collection->find(step.arg(i))) {
        collection->erase(*found);
      }
    }
  }
  const auto removed = before - collection->size();
  if (removed > 0) {
    keep(step, *collection);
  }
  step.reply.integer(static_cast<std::int64_t>(removed));
}

std::vector<Element> elements_at(const Elements& elements, Span places) {
  std::vector<Element> found;
  found.reserve(places.size());
  for (auto element = elements.from(places.first); found.size() < places.size(); ++element) {
    found.push_back(*element);
  }
  return found;
}

namespace {

// Different places below `size`, in their order (Floyd's algorithm).
std::vector<std::size_t> draw_places(std::size_t size, std::size_t count, Prng& prng) {
  work::Set<std::size_t> drawn;
  for (auto last = size - count; last < size; ++last) {
    const auto place = prng.below(last + 1);
    drawn.insert(drawn.contains(place) ? last : place);
  }
  std::vector<std::size_t> places;
  for (const auto place : drawn) {
    work::push_back(places, place);
  }
  work::sort(places);
  return places;
}

std::vector<Element> draw_large(const Elements& elements, std::int64_t count, Prng prng) {
  const auto size = elements.size();
  if (count == 1 && size > 0) {
    return {*elements.from(prng.below(size))};
  }
  std::vector<Element> drawn;
  for (; count < 0; ++count) {
    work::push_back(drawn, *elements.from(prng.below(size)));
  }
  if (static_cast<std::uint64_t>(count) >= size) {
    return elements_at(elements, {0, size});
  }
  for (const auto place : draw_places(size, static_cast<std::size_t>(count), prng)) {
    work::push_back(drawn, *elements.from(place));
  }
  return drawn;
}

}  // namespace

std::vector<Element> draw(const Elements& elements, std::int64_t count, Prng prng) {
  if (elements.large() != nullptr) {
    return draw_large(elements, count, prng);
  }
  std::vector<Element> drawn;
  if (elements.size() == 0) {
    return drawn;
  }
  if (count < 0) {
    std::vector<Element> all;
    for (const auto& element : elements) {
      all.push_back(element);
    }
    for (; count < 0; ++count) {
      work::push_back(drawn, all[prng.below(all.size())]);
    }
    return drawn;
  }
  auto wanted = std::min(static_cast<std::uint64_t>(count), std::uint64_t{elements.size()});
  auto left = std::uint64_t{elements.size()};
  for (auto element = elements.begin(); wanted > 0; ++element, --left) {
    if (prng.chance(wanted, left)) {
      work::push_back(drawn, *element);
      --wanted;
    }
  }
  return drawn;
}

}  // namespace kvorum::kv
