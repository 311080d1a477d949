// Builds log entries from random commands, as nodes do: pipelines, transactions, KV.ONCE, resends.
#pragma once

#include <optional>
#include <vector>

#include "twin/grammar.h"
#include "twin/twin.h"

namespace kvorum::twin {

class Workload {
 public:
  Workload(Random& random, std::size_t max_value_bytes);

  // The step after what `machine`, which has no cold data, has applied.
  Step next(const kv::Machine& machine);
  // The commands of the last step, a line each.
  const Bytes& description() const { return description_; }
  // How often each command was sent, alone or in MULTI. Calls from scripts do not count.
  const std::map<Bytes, std::uint64_t>& counts() const { return counts_; }
  std::uint64_t total() const { return total_; }

 private:
  struct Request {
    explicit Request(const Command& command);
    Op op;
    Bytes encoded;
  };

  Request request(const kv::Machine& machine);
  Request command(const kv::Machine& machine, bool (*allowed)(Op));
  Request transaction(const kv::Machine& machine, bool logged);
  Request once(const kv::Machine& machine);
  void watch(const kv::Machine& machine);
  void keep_dump(const kv::Machine& machine, const Command& dump);

  Random& random_;
  std::size_t max_value_bytes_;
  WallMs now_{1'700'000'000'000};
  Arguments arguments_;
  Grammar grammar_;
  Bytes watched_;  // the conditions of the next transaction
  Bytes watched_absent_;
  std::int64_t once_seq_ = 8;
  SharedBytes last_payload_ = share({});
  Bytes description_;
  std::map<Bytes, std::uint64_t> counts_;
  std::uint64_t total_ = 0;
};

}  // namespace kvorum::twin
