#include "store/rocks_memtable.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <cstring>
#include <list>
#include <map>
#include <mutex>
#include <new>
#include <thread>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace kvorum::store {
namespace {

using rocksdb::MemTableRep;
using rocksdb::Slice;

// An entry is a key with its sequence number behind it, and a value; it stays where it is.
constexpr std::size_t kNumberBytes = 8;  // with the kind of the entry in the lowest one

ByteView user_key(const Slice& key) { return {key.data(), key.size() - kNumberBytes}; }

std::uint64_t number_of(const Slice& key) {
  std::uint64_t number = 0;
  std::memcpy(&number, key.data() + key.size() - kNumberBytes, kNumberBytes);
  return number;
}

// The entries of one key, newest first, in the order in which they came.
class KeyIndex {
 public:
  explicit KeyIndex(const MemTableRep::KeyComparator& order) : order_(order) {}

  void add(const char* entry) { entries_.push_back({entry, kNone}); }

  // The newest entry that is no newer than `key`; null: none.
  const char* find(const Slice& key) {
    for (; indexed_ < entries_.size(); ++indexed_) {
      const auto added = user_key(order_.decode_key(entries_[indexed_].bytes));
      const auto [place, fresh] = newest_.try_emplace(added, indexed_);
      if (!fresh) {
        entries_[indexed_].older = std::exchange(place->second, indexed_);
      }
    }
    const auto found = newest_.find(user_key(key));
    at_ = found == newest_.end() ? kNone : found->second;
    while (entry() != nullptr && number_of(order_.decode_key(entry())) > number_of(key)) {
      next();
    }
    return entry();
  }
  const char* entry() const { return at_ == kNone ? nullptr : entries_[at_].bytes; }
  void next() { at_ = entries_[at_].older; }

  std::vector<const char*> all() const {
    std::vector<const char*> all(entries_.size());
    std::ranges::transform(entries_, all.begin(), &Entry::bytes);
    return all;
  }

  // Without what looking adds: RocksDB takes it for settled once nothing is inserted any more.
  std::size_t bytes() const { return entries_.size() * sizeof(Entry); }

 private:
  static constexpr std::uint32_t kNone = UINT32_MAX;
  struct Entry {
    const char* bytes;
    std::uint32_t older;  // of the same key
  };
  const MemTableRep::KeyComparator& order_;
  std::vector<Entry> entries_;
  std::uint32_t indexed_ = 0;
  boost::unordered_flat_map<ByteView, std::uint32_t> newest_;
  std::uint32_t at_ = kNone;
};

// For MemTableRep::Get(), which alone asks for an iterator that sees one key, and leaves it to us.
class OfOneKey final : public MemTableRep::Iterator {
 public:
  explicit OfOneKey(KeyIndex& index) : index_(index) {}

  bool Valid() const override { return index_.entry() != nullptr; }
  const char* key() const override { return index_.entry(); }
  void Next() override { index_.next(); }
  void Seek(const Slice& key, const char*) override { index_.find(key); }
  void Prev() override {}
  void SeekForPrev(const Slice&, const char*) override {}
  void SeekToFirst() override {}
  void SeekToLast() override {}

 private:
  KeyIndex& index_;
};

class Unsorted final : public MemTableRep {
 public:
  Unsorted(const KeyComparator& order, rocksdb::Allocator* allocator, const TablePacer& pacer)
      : MemTableRep(allocator), order_(order), pacer_(pacer), index_(order) {}

  void Insert(rocksdb::KeyHandle handle) override {
    const auto* const entry = static_cast<const char*>(handle);
    const std::lock_guard lock(mutex_);
    index_.add(entry);
    const auto [first, is_new] = firsts_.try_emplace(group_of(order_.decode_key(entry)), entry);
    if (!is_new && order_(entry, first->second) < 0) {
      first->second = entry;
    }
  }
  bool Contains(const char* key) const override {
    const std::lock_guard lock(mutex_);
    return std::ranges::count(index_.all(), key) > 0;
  }
  std::size_t ApproximateMemoryUsage() override {
    const std::lock_guard lock(mutex_);
    return index_.bytes();
  }
  void Get(const rocksdb::LookupKey& key, void* state,
           bool (*take)(void* state, const char* entry)) override {
    const std::lock_guard lock(mutex_);
    MemTableRep::Get(key, state, take);
  }
  Iterator* GetIterator(rocksdb::Arena* arena) override;
  Iterator* GetDynamicPrefixIterator(rocksdb::Arena*) override { return &of_one_key_; }

 private:
  class Sorted;
  // RocksDB destroys an iterator without freeing it if it offered an arena, which only its own code
  // can use. Such an iterator lives here. The thread that destroyed it may reuse the place.
  struct IteratorPlace {
    alignas(std::max_align_t) std::byte bytes[64];
    std::thread::id free_for;
  };

  // The kind of record and the partition.
  static ByteView group_of(const Slice& key) { return user_key(key).substr(0, 5); }

  const KeyComparator& order_;
  const TablePacer& pacer_;
  mutable std::mutex mutex_;  // guards what follows
  KeyIndex index_;
  OfOneKey of_one_key_{index_};
  std::map<ByteView, const char*> firsts_;  // the lowest entry of each group
  std::list<IteratorPlace> places_;
};

// Sorts a copy of the entries once it has to. A seek to the start of a partition does not, because
// an ingestion makes one while it holds up all writes.
class Unsorted::Sorted final : public MemTableRep::Iterator {
 public:
  Sorted(Unsorted& table, IteratorPlace* place) : table_(table), place_(place) {}
  ~Sorted() override {
    if (place_ != nullptr) {
      const std::lock_guard lock(table_.mutex_);
      place_->free_for = std::this_thread::get_id();
    }
  }
  Sorted(const Sorted&) = delete;
  Sorted& operator=(const Sorted&) = delete;

  bool Valid() const override { return entry_ != nullptr; }
  const char* key() const override { return entry_; }
  void Next() override { move_to(position() + 1); }
  void Prev() override { move_to(position() - 1); }
  void Seek(const Slice& key, const char*) override {
    if (entries_.empty() && seek_group(key)) {
      return;
    }
    move_to(count_where([&](const char* entry) { return table_.order_(entry, key) < 0; }));
  }
  void SeekForPrev(const Slice& key, const char*) override {
    move_to(count_where([&](const char* entry) { return table_.order_(entry, key) <= 0; }) - 1);
  }
  void SeekToFirst() override {
    sort(true);  // only flushes begin this way
    move_to(0);
  }
  void SeekToLast() override {
    sort();
    move_to(entries_.size() - 1);
  }

 private:
  bool seek_group(const Slice& key) {
    const std::lock_guard lock(table_.mutex_);
    const auto first = table_.firsts_.lower_bound(group_of(key));
    entry_ = first != table_.firsts_.end() ? first->second : nullptr;
    return entry_ == nullptr || table_.order_(entry_, key) >= 0;
  }
  void sort(bool paced = false) {
    if (!entries_.empty()) {
      return;
    }
    {
      const std::lock_guard lock(table_.mutex_);
      entries_ = table_.index_.all();
    }
    std::size_t comparisons = 0;
    const auto less = TablePacer::with_pauses(
        [this](const char* a, const char* b) { return table_.order_(a, b) < 0; },
        [&] {
          if (paced) {
            table_.pacer_.pause(TablePacer::Work::kFlush);
          }
        },
        comparisons);
    if (!std::is_sorted(entries_.begin(), entries_.end(), less)) {  // a snapshot arrives in order
      std::sort(entries_.begin(), entries_.end(), less);
    }
  }
  template <class IsBefore>
  std::size_t count_where(const IsBefore& is_before) {
    sort();
    return static_cast<std::size_t>(std::ranges::partition_point(entries_, is_before) -
                                    entries_.begin());
  }
  std::size_t position() {
    return !entries_.empty() ? at_ : count_where([this](const char* entry) {
      return table_.order_(entry, entry_) < 0;
    });
  }
  void move_to(std::size_t at) {
    at_ = at;
    entry_ = at < entries_.size() ? entries_[at] : nullptr;
  }

  Unsorted& table_;
  IteratorPlace* place_;
  std::vector<const char*> entries_;  // empty until they are sorted
  std::size_t at_ = 0;
  const char* entry_ = nullptr;
};

MemTableRep::Iterator* Unsorted::GetIterator(rocksdb::Arena* arena) {
  static_assert(sizeof(Sorted) <= sizeof(IteratorPlace::bytes));
  if (arena == nullptr) {
    return new Sorted(*this, nullptr);  // RocksDB deletes it
  }
  const std::lock_guard lock(mutex_);
  auto place = std::ranges::find(places_, std::this_thread::get_id(), &IteratorPlace::free_for);
  if (place == places_.end()) {
    place = places_.emplace(place);
  }
  place->free_for = {};
  return new (place->bytes) Sorted(*this, &*place);
}

class UnsortedFactory final : public rocksdb::MemTableRepFactory {
 public:
  explicit UnsortedFactory(const TablePacer& pacer) : pacer_(pacer) {}

  const char* Name() const override { return "kvorum.Unsorted"; }
  using MemTableRepFactory::CreateMemTableRep;
  MemTableRep* CreateMemTableRep(const MemTableRep::KeyComparator& order,
                                 rocksdb::Allocator* allocator, const rocksdb::SliceTransform*,
                                 rocksdb::Logger*) override {
    return new Unsorted(order, allocator, pacer_);  // RocksDB deletes it
  }

 private:
  const TablePacer& pacer_;
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> unsorted_memtables(const TablePacer& pacer) {
  return std::make_shared<UnsortedFactory>(pacer);
}

}  // namespace kvorum::store
