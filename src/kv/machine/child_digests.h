// Follows how the key digest of each child of a split changes with the parent's keys.
#pragma once

#include <cstdint>
#include <vector>

#include "kv/machine/divide.h"
#include "kv/storage/table.h"

namespace kvorum::kv {

class ChildDigests final : public DigestListener {
 public:
  ChildDigests(Table& table, const Division& division)
      : table_(table), division_(division), changes_(division.children.size()) {
    table.set_digest_listener(this);
  }
  ~ChildDigests() override { table_.set_digest_listener(nullptr); }
  ChildDigests(const ChildDigests&) = delete;
  ChildDigests& operator=(const ChildDigests&) = delete;

  // What each child's Machine::digest() has gained since the construction, modulo 2^64.
  const std::vector<std::uint64_t>& changes() const { return changes_; }

  void on_changed(const KeyRef& ref, std::uint64_t amount) override {
    if (const auto child = division_.child_with(ref.slot)) {
      changes_[*child] += amount;
    }
  }

 private:
  Table& table_;
  Division division_;
  std::vector<std::uint64_t> changes_;
};

}  // namespace kvorum::kv
