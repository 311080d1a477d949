// A list is the concatenation of its appends. If it can be split into them in only one way, each
// read shows the order of all appends before it (Kingsbury & Alvaro, Elle, VLDB 2020).
#include <algorithm>
#include <map>
#include <optional>

#include "check/isolation/key_reader.h"

namespace kvorum::check::isolation {
namespace {

class ListReader {
 public:
  explicit ListReader(KeyReader& reader)
      : reader_(reader),
        initial_(reader.history.initial_of(reader.key)),
        initial_text_(reader.history.texts[initial_]) {}

  bool run() {
    if (!collect_elements()) {
      reader_.give_up("an appended value is empty, repeated, or a prefix of another one");
      return true;
    }
    for (auto& visit : reader_.visits) {
      if (!find_snapshot(visit)) {
        return false;
      }
    }
    if (snapshots_.empty()) {
      return true;
    }
    const auto longest =
        *std::ranges::max_element(snapshots_, {}, [](const auto& one) { return one.text.size(); });
    const auto order = split(longest);
    if (!order) {
      return false;
    }
    std::uint32_t previous = 0;
    for (const auto& [end, element] : *order) {
      if (element->next == kNone) {
        reader_.versions[previous].next = element->version;
        reader_.versions[element->version].evidence = longest.visit->read;
        previous = element->version;
      }
    }
    return std::ranges::all_of(snapshots_,
                               [&](const auto& one) { return resolve(one, longest, *order); });
  }

 private:
  struct Element {
    std::string_view text;
    std::uint32_t operation = kNone;
    std::uint32_t version = kNone;
    // The neighbouring appends of the same transaction to this key.
    std::uint32_t previous = kNone;
    std::uint32_t next = kNone;
  };
  // What a transaction read, without its own appends.
  struct Snapshot {
    Visit* visit = nullptr;
    std::string_view text;
  };
  using Order = std::map<std::size_t, const Element*>;  // by the offset of the element's end

  std::string_view text_of(std::uint32_t operation) const {
    return reader_.history.texts[reader_.op(operation).value];
  }

  // Returns whether the elements form a prefix code.
  bool collect_elements() {
    for (const auto& visit : reader_.visits) {
      auto previous = kNone;
      for (const auto& [transaction, operation] : visit.accesses) {
        if (!reader_.op(operation).may_write()) {
          continue;
        }
        if (previous != kNone) {
          elements_.back().next = operation;
        }
        elements_.push_back({text_of(operation), operation, visit.version, previous});
        previous = operation;
      }
    }
    std::ranges::sort(elements_, {}, &Element::text);
    const auto ambiguous = [](const auto& a, const auto& b) { return b.text.starts_with(a.text); };
    return !elements_.front().text.empty() &&
           std::ranges::adjacent_find(elements_, ambiguous) == elements_.end();
  }

  // Every read of a transaction returns one and the same snapshot, followed by its own appends.
  bool find_snapshot(Visit& visit) {
    std::string own;
    auto last_append = kNone;
    for (const auto& [transaction, operation] : visit.accesses) {
      auto text = text_of(operation);
      if (reader_.op(operation).may_write()) {
        own += text;
        last_append = operation;
        continue;
      }
      if (text.empty() && own.empty() && reader_.op(operation).value != initial_) {
        return reader_.report_unwritten(operation, {}, true);  // absent and "" differ
      }
      if (!text.ends_with(own)) {
        return reader_.report_internal(operation, last_append);
      }
      text.remove_suffix(own.size());
      if (visit.read == kNone) {
        visit.read = operation;
        snapshots_.push_back({&visit, text});
      } else if (text != snapshots_.back().text) {
        return reader_.report_internal(operation, visit.read);
      }
    }
    return true;
  }

  const Element* element_at_start_of(std::string_view text) const {
    const auto after = std::ranges::upper_bound(elements_, text, {}, &Element::text);
    const auto* element = after == elements_.begin() ? nullptr : &*(after - 1);
    return element != nullptr && text.starts_with(element->text) ? element : nullptr;
  }

  // Returns nothing after reporting an anomaly.
  std::optional<Order> split(const Snapshot& snapshot) {
    const auto read = snapshot.visit->read;
    if (!snapshot.text.starts_with(initial_text_)) {
      reader_.report_unwritten(read, {}, true);
      return std::nullopt;
    }
    Order order;
    std::vector<bool> seen(elements_.size(), false);
    const Element* last = nullptr;
    for (auto offset = initial_text_.size(); offset < snapshot.text.size();) {
      const auto* element = element_at_start_of(snapshot.text.substr(offset));
      if (element == nullptr) {
        reader_.report_unwritten(read, snapshot.text.substr(offset), true);
        return std::nullopt;
      }
      const auto index = static_cast<std::size_t>(element - elements_.data());
      if (!check_step(read, last, *element, seen[index])) {
        return std::nullopt;
      }
      seen[index] = true;
      offset += element->text.size();
      order.emplace_hint(order.end(), offset, element);
      last = element;
    }
    return order;
  }

  // Each append appears once, and those of one transaction appear together and in order.
  bool check_step(std::uint32_t read, const Element* last, const Element& element, bool repeated) {
    if (repeated) {
      return reader_.report("duplicate-elements", "duplicate element: {0} contains {1} twice",
                            {read, element.operation});
    }
    const auto expected = last == nullptr ? kNone : last->next;
    if (expected == kNone ? element.previous == kNone : element.operation == expected) {
      return true;
    }
    const auto misplaced = expected == kNone ? element.previous : expected;
    return reader_.report("torn-write",
                          "torn write: {0} does not show {1} together and in order with "
                          "that transaction's other appends",
                          {read, misplaced});
  }

  bool resolve(const Snapshot& snapshot, const Snapshot& longest, const Order& order) {
    auto& visit = *snapshot.visit;
    if (!longest.text.starts_with(snapshot.text)) {
      const auto other = longest.visit->read;
      if (reader_.updates == Updates::kConcurrent) {
        reader_.give_up("of two reads, neither is a prefix of the other");
        return split(snapshot).has_value();
      }
      return split(snapshot) &&
             reader_.report(
                 "incompatible-order",
                 "incompatible orders: {0} and {1} disagree about the order of the appends",
                 {visit.read, other});
    }
    if (snapshot.text.size() == initial_text_.size()) {
      visit.seen = 0;
      return true;
    }
    const auto last = order.find(snapshot.text.size());
    if (last == order.end()) {
      return reader_.report_unwritten(visit.read, {}, true);
    }
    const auto& element = *last->second;
    if (element.next != kNone || element.version == visit.version) {
      return reader_.report_uncommitted(visit.read, element.operation);
    }
    visit.seen = element.version;
    return true;
  }

  KeyReader& reader_;
  Text initial_;
  std::string_view initial_text_;
  std::vector<Element> elements_;  // by text
  std::vector<Snapshot> snapshots_;
};

}  // namespace

bool read_list(KeyReader& reader) { return ListReader(reader).run(); }

}  // namespace kvorum::check::isolation
