// The client requests that the leaderless core is working on. A request with several keys has one
// ticket for each, and is done when all of them are.
//
// The consecutive SETs of a connection that wait only for the same batch of the log are a *group*:
// they share one id and one result, and each keeps only the version that it has written.
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "dynamo/records/version.h"
#include "dynamo/requests/token.h"
#include "model/clock_offset.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/client_memory.h"
#include "node/base/options.h"
#include "node/replication/leaderless/key_blocks.h"
#include "node/replication/leaderless/slots.h"

namespace kvorum::node {

// Of the error for a request that an orderly stop could not finish.
inline constexpr ByteView kStoppedText = "the node shut down before enough replicas had answered";

// How many replicas a request waits for.
struct Counts {
  std::uint8_t w = 1;
  std::uint8_t r = 1;
  bool sloppy = false;
  // In a session, what that has seen: no read answers less, and a write comes behind it.
  const dynamo::Token* since = nullptr;
  bool catches_up = false;  // ... once its replica has all of it
  Share share = Share::kCount;
  bool also_reads = false;  // a write with a condition, or with reads among its commands
  bool is_effect = false;   // a causal write behind open ones (dynamo::Core::hold_effect())

  // With conflict=merge: how many replicas a write reads first, or 0. A plain one needs no more of
  // them for that than for its acknowledgement.
  std::uint8_t read_before_write() const {
    return r <= 1 ? 0 : also_reads ? r : w > 1 && !sloppy ? std::min(r, w) : 0;
  }
};

// What a member of a group has written, without the value.
struct WrittenVersion {
  dynamo::Context context;
  Dot dot;
  HybridTime stamp;
  std::optional<WallMs> deadline;
};

class CoreRequests {
 public:
  struct Progress {
    ConnId conn;
    bool write = false;
    // A later request could overtake it: another node coordinates a key, or a write catches up.
    bool remote = false;
    bool reads_first = false;   // only a write that does the same cannot overtake it
    std::uint32_t members = 0;  // of a group: those that have not replied
    std::size_t open = 0;       // tickets
    // Once all are there: of each key; of one that is named twice, once.
    boost::container::small_vector<dynamo::Result, 1> results;
    // For each argument of a read of several keys: its result, counted from the last one.
    std::vector<std::size_t> from_end;
    // For a write of several keys: the partition of each result, from the last to the first.
    std::vector<PartitionId> partitions;
    Charge charge;  // for the values in `results`

    void begin_anew() {
      conn = ConnId();
      write = remote = reads_first = false;
      members = 0;
      open = 0;
      results.clear();
      from_end = {};
      partitions = {};
      charge = {};
    }
  };

  // The core is replaced when the replica starts over.
  explicit CoreRequests(const std::unique_ptr<dynamo::Core>& core) : core_(core) {}

  // A read of one key that needs neither another node nor the disk. Null: use begin().
  // The result is valid until the next call. Without `values` the key may be cold.
  const dynamo::Row* read_here(PartitionId partition, ByteView key, const Counts& counts,
                               bool values) {
    return core_->read_here(partition, key, values,
                            counts.since != nullptr ? &counts.since->seen : nullptr);
  }
  // The same with conflict=merge.
  const dynamo::Result* query_here(PartitionId partition, const Command& command,
                                   const Counts& counts, Now now);

  // Returns the request's id, which is valid until forget(). If there is a `counts_of`, it takes
  // the position of a key and replaces `counts`.
  std::uint64_t begin(ConnId conn, const Keyspace& keyspace, const Command& command,
                      const Counts& counts, const std::optional<dynamo::Context>& seen, Now now,
                      const std::function<Counts(std::size_t)>& counts_of = {});
  // The same for a transaction or script with at least one block. It takes their commands.
  std::uint64_t begin(ConnId conn, const Keyspace& keyspace, std::span<KeyBlocks::Block> blocks,
                      bool writes, const Counts& counts, Now now,
                      const std::function<Counts(std::size_t)>& counts_of);
  // The same for a SET without a context, with conflict=lww. It sets `version` if it is in a group.
  std::uint64_t begin_set(ConnId conn, PartitionId partition, const Command& command,
                          const Counts& counts, Now now, std::optional<WrittenVersion>& version);
  bool done(std::uint64_t id) const;
  const Progress& request(std::uint64_t id) const;
  // Of a group that is done: with the result that this member would have had by itself.
  const Progress& request_of_member(std::uint64_t id, const WrittenVersion& version);
  // Charges the results of a request that is done.
  void charge(std::uint64_t id, ClientAccount& account);
  void forget(std::uint64_t id);
  void on_replied(std::uint64_t id);  // forgets it, unless other members have yet to reply
  // The size to expect of a remote read's values. It rises at once, and falls slowly.
  std::size_t remote_read_bytes() const { return remote_read_bytes_; }

  // Whether a request has begun since the last collect(). The core has not sent or logged it yet.
  bool has_new() const { return has_new_; }
  // Takes the core's results, and appends the requests that they complete to `done`.
  void collect(std::vector<dynamo::Result>& results,
               std::vector<std::pair<ConnId, std::uint64_t>>& done);
  // Ends the open requests. The core must report no more of them.
  void fail_all(ByteView why);
  void refuse_writes() { stopping_ = true; }
  void refuse_reads() { stopped_ = true; }
  void set_clock_offset(ClockOffset offset) { clock_offset_ = offset; }

 private:
  std::uint64_t add_request(ConnId conn, bool writes);
  // Fills in `read_`, but for the ticket, the partition and the command.
  void set_read(ByteView key, const Counts& counts);
  // Opens the ticket of the request's key at this position.
  std::uint64_t add_ticket(std::uint64_t id, std::size_t position, PartitionId partition);
  void start_merge_write(Progress& request, dynamo::WriteRequest&& write, Now now);
  void start_write(dynamo::WriteRequest&& request, Now now);
  void start_read(Now now);  // that of `read_`
  void refuse(std::uint64_t ticket);
  void take_result(dynamo::Result&& result, std::vector<std::pair<ConnId, std::uint64_t>>& done);

  const std::unique_ptr<dynamo::Core>& core_;
  Slots<Progress> requests_;
  ClockOffset clock_offset_;
  std::size_t remote_read_bytes_ = std::size_t{8} << 10;
  // Tickets of further keys are above all requests' numbers, which are the tickets of first ones.
  static constexpr std::uint64_t kPart = std::uint64_t{1} << 63;
  struct Part {
    std::uint64_t request = 0;
    std::size_t key = 0;
  };
  std::uint64_t next_part_ = kPart;
  boost::unordered_flat_map<std::uint64_t, Part> parts_;  // by ticket

  struct Group {
    std::uint64_t id = 0;  // 0: none
    ConnId conn;
    bool has_effects = false;  // they cannot be acknowledged by other replicas, but their cause can
  };
  Group group_;  // that the next SET may join, until the core is drained

  dynamo::WriteRequest write_;           // scratch: what begin() asks for
  dynamo::ReadRequest read_;             // the same
  std::vector<dynamo::Result> refused_;  // not by the core
  bool has_new_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
};

}  // namespace kvorum::node
