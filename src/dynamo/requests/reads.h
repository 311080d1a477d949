// Reads: the rows of R replicas, merged. A replica that is asked is told the print of the asker's
// own row, and sends its row only if that is another one.
#pragma once

#include <boost/container/small_vector.hpp>
#include <boost/smart_ptr/local_shared_ptr.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "dynamo/requests/writes.h"

namespace kvorum::dynamo {

class Queries;

class Reads {
 public:
  struct Light {  // a light read that begins anew
    ReadRequest request;
    Instant deadline;
  };

  Reads(Self& self, Partitions& partitions, Writes& writes, Queries& queries);

  void read(const ReadRequest& request);
  const Row* read_here(PartitionId partition, ByteView key, bool values, const Context* since);
  const Result* query_here(const ReadRequest& request);
  void read_for(std::unique_ptr<Write> write, const ReadRequest& request);
  void refuse(const ReadRequest& request, Error error);

  std::size_t open() const { return reads_.size() + lights_; }
  bool has(std::uint64_t id) const { return reads_.contains(id) || asked_.contains(id); }
  // Whether a write with this deadline or an earlier one waits for a read.
  bool holds_write(Instant deadline) const;
  void end_turn();
  void send_asks(Partition& partition);
  void resume(Partition& partition, const std::vector<std::uint64_t>& ids);  // values are here
  // The partition's rows are dropped: what was found of them so far counts no more, and must not be
  // written back.
  void begin_anew(PartitionId partition);
  std::vector<Light> take_lights(Partition& partition);
  void begin(const std::vector<Light>& lights);

  // These know whom they are about: false, if it is no read of ours.
  bool ack(std::uint64_t id, NodeId node);
  bool ask_again(std::uint64_t id);
  bool expire(std::uint64_t id);
  void on_read_done(const Message& message);
  void on_frontiers(const Message& message);
  void on_frontiers_done(const Message& message);

 private:
  struct Answer {
    NodeId node;
    boost::local_shared_ptr<const Context> cut;
    bool refilling = false;
    std::uint8_t sure_of = kAnyRead;
    std::unique_ptr<Row> row;  // null: the same as ours
    TimeRange time;            // when it had that row
  };
  struct Read {
    ReadRequest request;
    Instant deadline;
    Row ours;  // as it was when the read began; none where this node holds no replica
    std::uint64_t print = 0;  // of it
    boost::container::small_vector<Answer, 3> answers;
    Nodes asked;
    Nodes queued_at;  // those of them that are known to be sending earlier answers
    bool writes_back = false;
    bool lacks_room = false;    // for the record of some answer
    bool refilling = false;     // its answers are those of Result::refilling
    std::optional<Row> merged;  // where answers differ
    Nodes have;                 // replicas that hold `merged`
    Context cover;              // a session's: of those who answered
    std::uint64_t copied = 0;   // ... and the most that they have (move.cc)
    std::vector<Dot> exposed;   // as in Result
    bool is_disputed = false;   // the answers disagree on whether the key has expired
    int disputes = 0;           // rounds in which they did
    WallMs decided_at;          // as in Result
    Nodes frontiers_asked;
    Nodes frontiers_from;
    std::unique_ptr<Write> write;    // that waits for what it finds; else it is our caller's
    std::unique_ptr<Result> result;  // with conflict=merge: the command's, until it is written back

    void begin_anew();  // as nothing but a request, or a write's
    bool has_answered(NodeId node) const;
    const Row& row_of(const Answer& answer) const { return answer.row ? *answer.row : ours; }
  };
  struct Asked {  // kRead: who waits for it
    NodeId to;
    PartitionId partition;
    Instant deadline;
    std::vector<Asker> askers;
    KeyList keys;
    Instant sent;
  };
  struct Said {  // a kReadDone
    const Message& message;
    boost::local_shared_ptr<const Context> cut;
    std::map<ByteView, ByteView> rows;  // those that are not as ours
  };
  struct Word {  // what a node says of a key that it was asked for
    NodeId from;
    bool same = false;     // it has what we had, and lacks nothing
    bool differs = false;  // ... another row, which it sent
    TimeRange time;
  };
  struct Tally {  // of the answers from one set of replicas
    std::size_t needed = 0;
    std::size_t answered = 0;
    std::size_t good = 0;  // these count
    std::size_t sure = 0;  // ... also where R + W > N is promised
  };
  using ReadsById = boost::unordered_flat_map<std::uint64_t, std::unique_ptr<Read>>;
  using AskedById = boost::unordered_flat_map<std::uint64_t, Asked>;

  // get.cc
  Read& add(std::uint64_t id, const ReadRequest& request, Instant deadline);
  void end(ReadsById::iterator at);
  void begin(std::uint64_t id, Read& read, bool all);
  void restart(std::uint64_t earlier);
  void hand_over(const Partition& partition, std::uint64_t id, Read& read);
  void look_here(Partition& partition, Read& read);
  void answer_alone(Partition& partition, Read& read);
  std::size_t first_asked(const std::vector<NodeId>& replicas);
  // The other replicas that are up, best first. Ties are in the set's order from `first` on.
  Nodes ranked(const Partition& partition, const Owners::Set& set, std::size_t first) const;
  void ask_more(Partition& partition, std::uint64_t id, Read& read, bool all);
  void ask(Partition& partition, NodeId node, const Asker& asker, ByteView key);
  void send_ask(const Partition& partition, AskBatch batch);
  bool lacks_values(Partition& partition, const Asked& asked, const Message& message);
  void restart_timeouts(const Asked& answered, const Message& message);
  void hear_answer(Partition& partition, const Asker& asker, ByteView key, Instant deadline,
                   const Said& said);
  static std::size_t needed(const ReadRequest& request, const Owners::Set& set);
  bool suffices_alone(const Partition& partition, const ReadRequest& request) const;
  std::size_t ask_from(Partition& partition, std::uint64_t id, Read& read, const Owners::Set& set,
                       NodeId preferred, std::optional<std::size_t> count);
  static Tally tally(const Partition& partition, const Read& read, const Owners::Set& set);
  static bool is_written_back(const Partition& partition, const Read& read);
  bool judge(Partition& partition, std::uint64_t id, Read& read);
  static void drop_dead(const Read& read, Row& row);
  void complete(Partition& partition, std::uint64_t id, Read& read);
  void finish(Read& read, Ended ended, Error error = {});

  // agreement.cc
  bool needs_agreement(const Partition& partition, const ReadRequest& request) const;
  bool agree(const Partition& partition, std::uint64_t id, Read& read);
  void plan_next_round(std::uint64_t id, Read& read);
  bool light_agrees(const Partition& partition, const Row& row, const TimeRange& other) const;

  // session_reads.cc
  template <class Visit>
  static void each_lacking(const Partition& partition, const Read& read, const Visit& visit);
  static bool lacks_seen(const Partition& partition, const Read& read);
  std::optional<NodeId> first_lacking(const Partition& partition, const Read& read) const;
  bool lacks_only_tails(const Partition& partition, const Read& read) const;
  void refuse_stale(const Partition& partition, Read& read);
  bool request_frontiers(const Partition& partition, std::uint64_t id, Read& read, bool repeat);
  bool has_all_frontiers(const Read& read, const Dot& wanted) const;

  // light.cc
  void read_light(Partition& partition, const ReadRequest& request);
  std::optional<std::uint64_t> hear_light(Partition& partition, const Asker& asker, ByteView key,
                                          Instant deadline, Word word);
  bool end_light(Partition& partition, const Asker& asker, ByteView key, const Word& word);
  std::uint64_t grow(PartitionId partition, const Asker& asker, ByteView key, Instant deadline);
  void grow_all(AskedById::iterator at);

  // merge/reads.cc
  bool merge_answer(Partition& partition, ByteView key, ByteView bytes, Answer& answer);
  bool complete_merged(Partition& partition, std::uint64_t id, Read& read);

  // repair.cc
  // Whether this node's disk is faulty, and the other replicas are a quorum of the read.
  bool avoids_disk(const Partition& partition, const ReadRequest& request) const;
  bool skips_own_copy(const Partition& partition, const Read& read) const;
  // Without `row`, it sends this node's record.
  void write_to_unasked(std::uint64_t id, const Read& read, Partition& partition,
                        const Row* row) const;
  bool write_back(std::uint64_t id, Read& read, Partition& partition, const Row& whole);
  void print_to_others(Partition& partition, ByteView key, KeyPrint print,
                       std::span<const NodeId> answered);

  Self& self_;
  Partitions& partitions_;
  Writes& writes_;
  Queries& queries_;
  ReadsById reads_;
  std::size_t lights_ = 0;  // light reads under way
  std::vector<std::unique_ptr<Read>> spare_;
  AskedById asked_;
  std::optional<NodeId> turn_asks_;  // whom this turn's reads ask first
  std::size_t prints_of_turn_ = 0;
  boost::unordered_flat_set<std::uint64_t> printed_;  // within this second
  Instant printed_until_;
  Result queried_;  // what query_here() returns
  Row none_;        // what read_here() tells of a key that is not there
};

}  // namespace kvorum::dynamo
