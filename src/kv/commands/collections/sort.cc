// SORT, whose patterns name other keys: like a script it finds out what it needs only when it runs.
#include <algorithm>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/streams/feed.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"
#include "kv/types/descriptor.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

struct SortOptions {
  std::optional<ByteView> by;
  std::vector<ByteView> get;
  std::optional<ByteView> store;
  std::int64_t offset = 0;
  std::int64_t count = -1;
  bool falls = false;
  bool texts = false;

  bool sorts() const { return !by || by->find('*') != ByteView::npos; }
};

// Nothing: that was answered.
std::optional<SortOptions> sort_options(const CallStep& step) {
  SortOptions options;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto word = upper(step.arg(i));
    const auto left = step.count() - i - 1;
    if (word == "ASC" || word == "DESC") {
      options.falls = word == "DESC";
    } else if (word == "ALPHA") {
      options.texts = true;
    } else if (word == "LIMIT" && left >= 2) {
      const auto offset = integer(step, i + 1);
      const auto count = offset ? integer(step, i + 2) : std::nullopt;
      if (!count) {
        return std::nullopt;
      }
      options.offset = *offset;
      options.count = *count;
      i += 2;
    } else if (word == "STORE" && left >= 1 && step.target != nullptr) {
      options.store = step.arg(++i);
    } else if (word == "BY" && left >= 1) {
      options.by = step.arg(++i);
    } else if (word == "GET" && left >= 1) {
      options.get.push_back(step.arg(++i));
    } else {
      refuse(step, ErrorCode::kSyntax);
      return std::nullopt;
    }
  }
  return options;
}

// The rows that patterns name.
class Named {
 public:
  explicit Named(const CallStep& step) : step_(step) {}

  // Of the key that the pattern names with the element in place of its asterisk, or of a field of
  // it: `key_*->field`. Nothing: there is none.
  std::optional<ByteView> value(ByteView pattern, ByteView element) {
    if (pattern == "#") {
      return element;
    }
    const auto star = pattern.find('*');
    if (star == ByteView::npos) {
      return std::nullopt;
    }
    const auto arrow = pattern.find("->", star);
    const bool of_hash = arrow != ByteView::npos && arrow + 2 < pattern.size();
    Bytes key(pattern.substr(0, star));
    key += element;
    key += pattern.substr(star + 1, of_hash ? arrow - star - 1 : ByteView::npos);
    work::charge(work::kKeyChangeNs);
    const auto* row = find(key);
    if (row == nullptr || row->type() != (of_hash ? Type::kHash : Type::kString)) {
      return std::nullopt;
    }
    if (!of_hash) {
      return row->is_paged() ? joined(*row) : row->value();
    }
    const auto field = step_.table.elements(*row).find(pattern.substr(arrow + 2));
    return field ? std::optional<ByteView>(field->value) : std::nullopt;
  }

  // Why it cannot be answered.
  std::optional<Error> error;
  // The keys were too large together, and that was answered.
  bool refused = false;

  // Null: there is none, or see `error`.
  const Row* find(ByteView key) {
    if (!reaches(step_.command, step_.scripts.partition, slot_of(key))) {
      error = Error{ErrorCode::kCrossSlot, {}};
      return nullptr;
    }
    const auto* row = step_.table.find(key);
    if (row != nullptr && !reserve(*row)) {
      return nullptr;
    }
    if (row == nullptr || !row->cold()) {
      return row;
    }
    Command get;
    get.op = Op::kGet;
    get.args = {key};
    std::vector<ColdRow> cold;
    add_missing(get, step_.table, true, cold);
    if (step_.scripts.missing != nullptr) {
      step_.scripts.missing->insert(step_.scripts.missing->end(), cold.begin(), cold.end());
    }
    error = Error{ErrorCode::kTimeout, "a value that it needs is on the disk alone"};
    return nullptr;
  }

 private:
  bool reserve(const Row& row) {
    if (!refused && counted_.insert(row.key()).second) {
      input_ += row.is_paged() ? step_.table.value_bytes(row) : row.value_size();
      refused = !reserve_memory(step_.table, {.input = input_});
    }
    return !refused;
  }

  // A contiguous copy of a paged string, kept until the command ends.
  ByteView joined(const Row& row) {
    const auto [at, is_new] = joined_.try_emplace(&row);
    if (is_new) {
      StringValue text(step_.table, &row);
      at->second = work::copy(text.read());
    }
    return at->second;
  }

  const CallStep& step_;
  work::Set<ByteView> counted_;
  std::size_t input_ = 0;
  std::unordered_map<const Row*, Bytes> joined_;
};

struct Sorted {
  ByteView element;
  double number = 0;
  std::optional<ByteView> text;
};

// What the key has, in the order in which it has it. Nothing: that was answered.
std::optional<std::vector<Sorted>> sortable(const CallStep& step) {
  std::vector<Sorted> items;
  const auto* row = step.table.find(step.arg(0));
  if (row == nullptr) {
    return items;
  }
  if (!descriptor_of(row->type()).is_sortable()) {
    refuse(step, ErrorCode::kWrongType);
    return std::nullopt;
  }
  for (const auto& element : step.table.elements(*row)) {
    work::push_back(items, {element.name, 0, std::nullopt});
  }
  return items;
}

// False: that was answered.
bool sort_items(const CallStep& step, const SortOptions& options, Named& named,
                std::vector<Sorted>& items) {
  for (auto& item : items) {
    work::charge(work::kElementNs);
    const auto weight = options.by ? named.value(*options.by, item.element) : item.element;
    if (named.refused) {
      return false;
    }
    if (options.texts) {
      item.text = weight;
      continue;
    }
    const auto number = weight && !weight->empty() ? parse_double(*weight) : 0.0;
    if (!number) {
      refuse(step, "One or more scores can't be converted into double");
      return false;
    }
    item.number = *number;
  }
  const auto is_less = [&](const Sorted& a, const Sorted& b) {
    if (options.texts) {
      return a.text < b.text;
    }
    return a.number != b.number ? a.number < b.number : a.element < b.element;
  };
  // Positions are sorted, because stable_sort() fills a buffer of its items without yielding.
  std::vector<const Sorted*> order;
  for (const auto& item : items) {
    work::push_back(order, &item);
  }
  work::stable_sort(order, [&](const Sorted* a, const Sorted* b) {
    work::charge(work::kElementNs);
    return options.falls ? is_less(*b, *a) : is_less(*a, *b);
  });
  std::vector<Sorted> sorted;
  sorted.reserve(items.size());
  for (const auto* item : order) {
    work::push_back(sorted, *item);
  }
  items = std::move(sorted);
  return true;
}

void cut(const SortOptions& options, std::vector<Sorted>& items) {
  const auto size = static_cast<std::int64_t>(items.size());
  const auto first = std::clamp<std::int64_t>(options.offset, 0, size);
  const auto left = size - first;
  const auto count = options.count < 0 ? left : std::min(options.count, left);
  items.erase(items.begin() + (first + count), items.end());
  items.erase(items.begin(), items.begin() + first);
}

}  // namespace

namespace calls {

void sort(const CallStep& step) {
  auto options = sort_options(step);
  if (options && options->store && step.table.is_feed(*options->store)) {
    return step.reply.error(feed_is_read_only());  // each_key() does not find this key
  }
  auto items = options ? sortable(step) : std::nullopt;
  if (!items) {
    return;
  }
  // A set has no order of its own. Redis sorts it in scripts and for STORE; here that is always so.
  if (!options->sorts() && !items->empty() && step.table.find(step.arg(0))->type() == Type::kSet &&
      !legacy::leaves_sets_unsorted(step.command)) {
    options->by.reset();
    options->texts = true;
  }
  Named named(step);
  if (options->sorts() && !sort_items(step, *options, named, *items)) {
    return;
  }
  if (!options->sorts() && options->falls) {
    work::reverse(*items);
  }
  cut(*options, *items);
  if (options->get.empty()) {
    options->get.emplace_back("#");
  }
  const auto count = items->size() * options->get.size();
  MemoryNeed need{.working = items->size() * kWorkElementBytes + count * 2 * kReplyElementBytes,
                  .output = count * kReplyElementBytes};
  if (!reserve_memory(step.table, need)) {
    return;
  }
  std::vector<std::optional<ByteView>> values;
  values.reserve(count);
  for (const auto& item : *items) {
    for (const auto pattern : options->get) {
      work::push_back(values, named.value(pattern, item.element));
      need.output += values.back().value_or(ByteView()).size();
    }
  }
  if (options->store) {
    named.find(*options->store);  // it may have to be put back
  }
  if (named.refused || !reserve_memory(step.table, need)) {
    return;
  }
  if (named.error) {
    return step.reply.error(*named.error);
  }
  if (!options->store) {
    step.reply.array(values.size());
    for (const auto& value : values) {
      work::charge_element(value ? value->size() : 0);
      value ? step.reply.bulk(*value) : step.reply.nil();
    }
    return;
  }
  Packed list(Type::kList);
  for (const auto& value : values) {
    // A sparse string can be longer than any element.
    if (value && value->size() > step.max_value_bytes &&
        !legacy::keeps_strings_dense(step.command)) {
      return refuse(step, ErrorCode::kTooLong);
    }
    list.append(value.value_or(ByteView()));
  }
  if (replace(step, *options->store, list)) {
    step.reply.integer(static_cast<std::int64_t>(list.size()));
  }
}

void sort_ro(const CallStep& step) { sort(step); }

}  // namespace calls
}  // namespace kvorum::kv
