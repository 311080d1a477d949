// The items that have work to do, so that an event-loop iteration need not visit all of them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace kvorum {

// Must outlive its entries. No item may be destroyed while the list is being visited.
template <class Item>
class ReadyList {
 public:
  // A member of the item, with which it puts itself on the list.
  class Entry {
   public:
    Entry(ReadyList& list, Item& item) : list_(list), item_(item) {}
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry() {
      if (listed_) {
        std::erase(list_.entries_, this);
      }
    }

    bool is_listed() const { return listed_; }
    void add() {
      if (!listed_) {
        listed_ = true;
        list_.entries_.push_back(this);
      }
    }

   private:
    friend class ReadyList;

    ReadyList& list_;
    Item& item_;
    bool listed_ = false;
  };

  bool empty() const { return entries_.empty(); }

  // In the order in which they were added. Also visits those that are added meanwhile.
  template <class Visit>
  void each(Visit visit) const {
    // NOLINTNEXTLINE(modernize-loop-convert): a visit may append to the vector
    for (std::size_t i = 0; i < entries_.size(); ++i) {
      visit(entries_[i]->item_);
    }
  }
  template <class Test>
  bool any(Test test) const {
    return std::ranges::any_of(entries_, [&](const Entry* entry) { return test(entry->item_); });
  }
  template <class Less>
  void sort(Less less) {
    std::sort(entries_.begin(), entries_.end(),
              [&](const Entry* a, const Entry* b) { return less(a->item_, b->item_); });
  }
  // Removes the items for which `stays`, which may add none, returns false.
  template <class Test>
  void retain(Test stays) {
    std::size_t kept = 0;
    for (auto* const entry : entries_) {
      entry->listed_ = stays(entry->item_);
      if (entry->listed_) {
        entries_[kept++] = entry;
      }
    }
    entries_.resize(kept);
  }

 private:
  std::vector<Entry*> entries_;
};

}  // namespace kvorum
