// The commands on collections and on keys of any kind, decoded where they take effect: one function
// for each KVORUM_CALL row in model/commands/. Semantics and error texts are those of Redis 7.0.
#pragma once

#include <optional>
#include <vector>

#include "base/prng.h"
#include "base/work_containers.h"
#include "kv/commands/memory_limit.h"
#include "kv/commands/name_map.h"
#include "kv/commands/scripts.h"
#include "kv/storage/packed.h"
#include "kv/storage/table.h"
#include "model/calls.h"
#include "model/reply.h"

namespace kvorum::kv {

struct CallStep {
  const Command& command;
  const Table& table;
  Table* target;  // the same, where it may be changed
  std::size_t max_value_bytes;
  Version version;
  WallMs now;  // log time
  ReplyWriter& reply;
  Scripts& scripts;
  const KeyRef* first = nullptr;  // of the first argument, if that has been hashed

  // Avoids hashing the first argument again.
  KeyRef ref_of(ByteView key) const {
    const bool is_first =
        first != nullptr && first->key.data() == key.data() && first->key.size() == key.size();
    return is_first ? *first : KeyRef(key);
  }
  // Reports work, so that every loop over the arguments yields.
  ByteView arg(std::size_t at) const {
    work::charge(work::kElementNs);
    return command.args[at];
  }
  std::size_t count() const { return command.args.size(); }
  // The same on every node: from the place in the log, or a node's own draw that came with a read.
  Prng chance() const {
    const auto draw = static_cast<std::uint64_t>(command.number2);
    return Prng(target != nullptr ? version.packed ^ draw : draw);
  }
};

void refuse(const CallStep& step, ErrorCode code);
void refuse(const CallStep& step, std::string text);

Bytes format_score(const CallStep& step, double score);

// Reports a keyspace notification that does not follow from the command's row.
inline void notify(const CallStep& step, const KeyEvent& event) {
  if (auto* listener = step.table.listener()) {
    listener->on_event(event);
  }
}

// A key's collection, to be changed and given to keep(), however it is kept.
class Collection {
 public:
  Collection(const CallStep& step, const Spot& spot, Type type);
  Collection(Collection&&) = default;  // before it is changed
  ~Collection();

  Elements elements() const { return large_ != nullptr ? Elements(*large_) : packed_.elements(); }
  std::size_t size() const { return large_ != nullptr ? large_->size() : packed_.size(); }
  std::optional<Element> find(ByteView name) const { return elements().find(name); }
  // Null: it is a large one. So that one walk can serve many arguments.
  Packed* packed() { return large_ != nullptr ? nullptr : &packed_; }

  // Behind a list's elements; else where it belongs, and no such name may be there.
  void add(const Element& element);
  void add_first(ByteView element);                    // to a list
  void insert(std::size_t at, ByteView element);       // into a list: at an element's begin or end
  void replace(const Element& old, ByteView element);  // in a list
  // Of a hash; its TTL stays.
  void set_field(ByteView field, ByteView value) { set_field(field, find(field), value); }
  void set_field(ByteView field, const std::optional<Element>& old, ByteView value);
  // Of a field that exists; nothing: it has no TTL afterwards.
  void set_deadline(ByteView field, std::optional<WallMs> deadline);
  void make_large();  // of one that has elements
  void set_score(const Element& member, double score);
  void erase(const Element& element);
  void erase(Span places);

 private:
  friend bool keep(const CallStep& step, Collection& collection);
  Large& changed();

  const CallStep* step_;
  Spot spot_;  // refresh it before use
  Packed packed_;
  const Large* large_ = nullptr;
  Large* changed_ = nullptr;
};

// The key's value, which is of that type or absent; nothing: it is neither, and that was answered.
std::optional<Elements> elements_of(const CallStep& step, ByteView key, Type type);
// The same, to be changed.
std::optional<Collection> open(const CallStep& step, ByteView key, Type type);
// Makes it the key's value, whose deadline stays; without elements the key goes. False: it is too
// long; that was answered, and nothing is changed. Of a large one nothing is refused.
bool keep(const CallStep& step, Collection& collection);
// Puts a new value without a deadline, or with that one.
bool replace(const CallStep& step, ByteView key, const Packed& value,
             std::optional<WallMs> deadline = std::nullopt);
void erase(const CallStep& step, ByteView key);

// An integer argument. Nothing: it is none, or out of the range, and that was answered.
std::optional<std::int64_t> integer(const CallStep& step, std::size_t at);
std::optional<std::int64_t> positive(const CallStep& step, std::size_t at);  // or 0
// `numkeys key ...` from the argument `at` on. Nothing: that was answered.
std::optional<std::size_t> count_keys(const CallStep& step, std::size_t at);

// LMPOP, ZMPOP: [COUNT count] from the argument `at` on. Nothing: that was answered.
std::optional<std::size_t> mpop_count(const CallStep& step, std::size_t at);

// Up to this many names are searched for one by one, without a table.
inline constexpr std::size_t kFewNames = 4;

// Arguments by name, so that one walk over a collection serves them all.
class Names {
 public:
  // Every `every`-th argument from `first` on.
  Names(const CallStep& step, std::size_t first, std::size_t every = 1);
  // The argument of that name, the first of equal ones; 0: none.
  std::size_t find(ByteView name) const;
  // The same for the name of an argument.
  std::size_t first_like(std::size_t at) const { return all_differ_ ? at : find(step_.arg(at)); }

 private:
  const CallStep& step_;
  std::size_t first_;
  std::size_t every_;
  NameMap index_;            // of many
  bool all_differ_ = false;  // known only of many
};

// The elements that the arguments from 1 on name, each at its argument's place.
std::vector<std::optional<Element>> find_all(const CallStep& step, const Elements& elements);
// HDEL, SREM, ZREM.
void remove_named(const CallStep& step, Type type);

// The places that a LRANGE or ZRANGE names, of so many.
Span span_of(std::int64_t start, std::int64_t stop, std::size_t size);

// Reserves memory for a reply with these elements (kv/commands/memory_limit.h). False: that was
// answered.
bool reserve_reply(const CallStep& step, const std::vector<Element>& elements, bool with_values);
// The same for popping up to `count` elements from the front or the back.
bool reserve_pop(const CallStep& step, const Elements& elements, bool front, std::size_t count);

std::vector<Element> elements_at(const Elements& elements, Span places);
// Calls visit(element) for them. Elements can only be read forwards, so `reversed` collects them.
template <class Visit>
void each_at(const Elements& elements, Span places, bool reversed, const Visit& visit) {
  if (reversed && places.size() > 1) {
    const auto all = elements_at(elements, places);
    for (auto element = all.rbegin(); element != all.rend(); ++element) {
      work::charge_element(element->name.size());
      visit(*element);
    }
    return;
  }
  auto element = elements.from(places.first);
  for (auto left = places.size(); left > 0; --left, ++element) {
    visit(*element);
  }
}
// `count` different ones in their order, or -count that may repeat.
std::vector<Element> draw(const Elements& elements, std::int64_t count, Prng prng);
// HRANDFIELD, SRANDMEMBER, ZRANDMEMBER: key [count [word]]; with the word, values or scores too.
void draw_elements(const CallStep& step, Type type, ByteView word);
// HSCAN, SSCAN, ZSCAN: all at once if they lie in one buffer.
void scan_elements(const CallStep& step, Type type);

namespace calls {
#define KVORUM_CALL(name, ...) void name(const CallStep& step);
#include "model/commands/all.def"
}  // namespace calls

}  // namespace kvorum::kv
