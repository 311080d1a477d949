// What the inference of list versions and register versions shares. Private to isolation/.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "check/isolation/versions.h"

namespace kvorum::check::isolation {

// The operations of one transaction on the key.
struct Visit {
  std::span<const Access> accesses;
  std::uint32_t version = kNone;  // the one that it wrote
  std::uint32_t read = kNone;     // its first operation that observes other transactions' writes
  std::uint32_t seen = kNone;     // the version that `read` returned
};

// Methods that return bool return false once `out.violation` is set.
struct KeyReader {
  const History& history;
  Versions& out;
  Text key = kAbsent;
  Updates updates = Updates::kAtomic;
  std::vector<Visit> visits = {};
  KeyVersions versions = {};

  const Operation& op(std::uint32_t i) const { return history.operations[i]; }
  std::string described(std::uint32_t i) const { return describe(history, op(i)); }

  // `sentence` has placeholders, as for direct_violation().
  bool report(std::string type, const std::string& sentence,
              const std::vector<std::uint32_t>& operations);
  // A read contradicts an earlier operation of its own transaction.
  bool report_internal(std::uint32_t read, std::uint32_t earlier);
  // A read saw a write that is not the last one of its transaction, or a later write of its own.
  bool report_uncommitted(std::uint32_t read, std::uint32_t write);
  // No transaction that may have committed wrote `text`. With `prefix`, none wrote its beginning.
  bool report_unwritten(std::uint32_t read, std::string_view text, bool prefix);
  void give_up(std::string_view reason);
};

// Both set Visit::read and Visit::seen. A list also shows the order of the versions that were read.
bool read_list(KeyReader& reader);
bool read_register(KeyReader& reader);

}  // namespace kvorum::check::isolation
