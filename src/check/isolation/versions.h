// Infers from the reads which transaction saw which write, and as much as they show of the order of
// each key's writes. A key is either a list (appends) or a register (puts, deletes and cas).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "check/isolation/transaction.h"
#include "check/verdict.h"

namespace kvorum::check::isolation {

struct Access {
  std::uint32_t transaction = kNone;
  std::uint32_t operation = kNone;
};

// The state in which one transaction left a key.
struct Version {
  Access writer;                   // its last write to the key; kNone for the initial version
  std::vector<Access> readers;     // other transactions
  std::uint32_t next = kNone;      // the version that is known to follow immediately
  std::uint32_t evidence = kNone;  // if this is some version's `next`: the read that shows it
};
using KeyVersions = std::vector<Version>;  // the initial version comes first

struct Versions {
  std::vector<KeyVersions> keys;
  // By transaction. One of unknown outcome has committed if a read saw it. Otherwise leaving it out
  // is the explanation that allows the most.
  std::vector<bool> committed;
  std::vector<std::pair<Access, Access>> unrepeatable_reads;  // the writer and the reader
  std::optional<Verdict> violation;  // an anomaly that no isolation level checked here allows
  // Why some reads or keys had to be ignored, so that only a violation can be proven. May be empty.
  std::string unsupported;
};

enum class Updates : std::uint8_t {
  kAtomic,      // no version comes between the one that a transaction read and the one it wrote
  kConcurrent,  // transactions may write a key without seeing each other
};

Versions infer_versions(const History& history, const std::vector<Transaction>& transactions,
                        Updates updates = Updates::kAtomic);

// For read committed, where each get before a transaction's own write of the key may see another
// version. Such gets are in `unrepeatable_reads`, and not among the versions' readers.
Versions infer_committed_versions(const History& history, std::vector<Transaction> transactions);

}  // namespace kvorum::check::isolation
