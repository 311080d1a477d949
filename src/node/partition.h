// One partition on this node: its Raft group, its state machine, the writes that wait for it and
// the reads that wait for a confirmed index. Moves effects from raft/ to the disk, the peers and
// kv/; the node above it knows the clients.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/machine.h"
#include "model/forward.h"
#include "node/cluster/log_clock.h"
#include "node/disk.h"
#include "node/options.h"
#include "node/ordered/integrity.h"
#include "node/outbox.h"
#include "raft/raft.h"

namespace kvorum::node {

struct Output;

class Partition final : public kv::Observer {
 public:
  // What a partition asks of its node.
  class Host : public Integrity::Resources {
   public:
    // The command that this connection waits for is about to take effect: serve its reads ahead;
    // where does the reply go?
    virtual ReplyWriter& before_write(Partition& partition, ConnId conn) = 0;
    // It took effect and was answered.
    virtual void after_write(Partition& partition, ConnId conn, std::uint64_t seq,
                             Version version) = 0;
    // It took effect, but inside a snapshot: its reply is not to be had.
    virtual void write_missed(ConnId conn) = 0;
    // Reads of this connection may have become ready.
    virtual void wake(ConnId conn) = 0;
    // Calls visit(read, writes) for the reads of this connection that have begun, which may be
    // served around its writes: so many of those stand before it.
    using VisitRead = std::function<void(const Command&, std::size_t writes)>;
    virtual void each_read(ConnId conn, const VisitRead& visit) = 0;
    // What the wall clocks of most of these nodes say; nothing: too few are known.
    virtual std::optional<WallMs> wall_of_most(const std::vector<NodeId>& nodes, Now now) = 0;
    // Where nobody knows a partition's log time: that of group 0, or else the same.
    virtual std::optional<WallMs> guess_time(const std::vector<NodeId>& nodes, Now now) = 0;
    virtual std::uint32_t cluster_version() const = 0;
    // Whether the links to all other nodes are up.
    virtual bool reaches_all() const = 0;
    // This node hears the partition's leader, and others, who do not reach it, reach this node.
    virtual void bridge(const Partition& partition) = 0;
  };

  Partition(PartitionId id, const Options& options, Host& host, ClientId client);
  // Rebuilds log, rows and group from the store; `fallback` is the configuration of a partition
  // that is new here.
  Result<void> open(const store::Store& store, const raft::Config& fallback, Now now);

  PartitionId id() const { return id_; }
  raft::Raft& raft() { return *raft_; }
  const raft::Raft& raft() const { return *raft_; }
  const kv::Machine& machine() const { return *machine_; }
  Integrity& integrity() { return integrity_; }
  const Integrity& integrity() const { return integrity_; }
  bool corrupt(ByteView key, bool silently) { return machine_->corrupt(key, silently); }
  Outbox& outbox() { return outbox_; }
  const Outbox& outbox() const { return outbox_; }

  const LogClock& clock() const { return clock_; }
  bool propose(const raft::Config& config, Now now) {
    return raft_->propose(EntryType::kConfig, share(raft::encode(config)), NodeId(), log_now(now));
  }

  // Leaders that it saw elected since the start.
  std::uint64_t elections() const { return elections_; }
  // Committed entries, as far as it has heard, that its rows lack.
  std::uint64_t lag() const {
    return std::max(heard_commit_, raft_->commit()).value() - machine_->applied().value();
  }

  void step(const raft::Message& message, Now now);
  void forward(const Forward& forward);  // another node's runs for this leader
  void link_up() { resend_ = true; }     // what was sent to that peer may be lost
  void moving(NodeId peer, Instant since, Now now);

  // A read barrier for everyone that asks in this turn, or within `bound`; the tag is confirmed
  // once confirmed() >= it.
  std::uint64_t barrier(ConnId conn, Instant now, Duration bound = Duration());
  // Whether these rows lack nothing that was acknowledged more than `bound` ago. Asks for the next
  // confirmation when half of that is over, so that steady readers never wait for one.
  bool is_within(Duration bound, Instant now);
  std::uint64_t confirmed() const { return confirmed_; }
  // Its rows lack nothing that was acknowledged before.
  Instant confirmed_as_of() const { return confirmed_as_of_; }
  // While it lives, nothing is applied here.
  std::shared_ptr<const void> hold() const { return hold_; }
  void wait_applied(Index index, ConnId conn) { index_waiters_.push_back({index, conn}); }

  // Starts a checkpoint of everything applied so far, without waiting for the interval.
  void request_checkpoint(Instant now) {
    checkpoint_wanted_ = machine_->applied();
    wake_at_ = now;
  }
  Index durable_applied() const { return durable_applied_; }

  // Whether memory has the values that the command needs. If not, they are asked of the disk, and
  // `conn` is woken when they have come, to ask again.
  bool fetch_values(const Command& command, ConnId conn);
  // Asks the disk for what is missing; at the end of a turn.
  void fetch(Output& out);
  // The rows that it had. False: damage, it lacks one.
  bool fetched(const FetchDone& done);
  // Looks at `rows` rows for values that may leave memory. False: none can at present.
  bool evict(std::size_t rows);
  std::size_t memory_bytes() const;
  std::uint64_t fetches() const { return fetches_; }  // rows asked of the disk

  // One round: runs out, raft's effects in.
  void drain(Output& out, store::Batch& batch, Now now);
  // The batch of the last drain is on its way under this node-wide ticket / is on disk.
  void ticketed(std::uint64_t ticket);
  void persisted(std::uint64_t ticket, Now now);
  void loaded(raft::Loaded loaded, Now now) { raft_->step(std::move(loaded), log_now(now)); }
  void snapshot_read(raft::SnapshotChunk chunk, Now now) {
    if (integrity_.has_alarm()) {  // a copy would give doubtful data a majority
      chunk.meta.reset();
    }
    raft_->step(std::move(chunk), log_now(now));
  }
  void tick(Now now);
  Instant wake_at() const { return wake_at_; }
  bool needs_drain() const;
  bool waits_for_disk() const { return needs_ticket_; }

  // kv::Observer
  ReplyWriter& before(ClientId client, std::uint64_t seq) override;
  void after(ClientId client, std::uint64_t seq, Version version) override;
  void refused(ClientId client, std::uint64_t expected) override;

 private:
  struct Waiting {
    std::uint64_t tag;
    Instant asked;               // by the first reader
    std::optional<Index> index;  // once raft confirmed it
    std::vector<ConnId> conns;
  };
  struct IndexWaiter {
    Index index;
    ConnId conn;
  };
  struct Flight {                   // one raft turn whose effects wait for the disk
    std::uint64_t ticket = 0;       // node-wide
    std::uint64_t raft_ticket = 0;  // 0: none
    std::vector<raft::Message> messages;
    std::optional<Index> checkpoint;
    std::optional<raft::Compacted> compacted;
    bool repair = false;
  };
  struct Mark {  // a durable checkpoint, as a place where the log may be cut
    Index applied;
    Term term;
    std::uint64_t log_bytes;  // written up to there
  };

  Result<void> load_rows(const store::Store& store, raft::Restored& restored);
  Result<void> load_log(const store::Store& store, raft::Restored& restored);
  Result<void> mark_log(const store::Store& store);
  Now log_now(Now now);
  void tend_clock(Now now);
  void send(Output& out, raft::Message&& message, Now now) const;
  void send_runs(Output& out, Now now);
  bool holds_back() const;
  void gather(std::uint64_t done_before, Now now);
  void heed_unled(Now now);
  bool barrier_due() const { return barrier_open_ && waiting_.size() == 1; }
  void collect(Output& out, store::Batch& batch, Now now);
  void write_snapshot(raft::SnapshotWrite& write, store::Batch& batch);
  void install();
  void replace_state(std::unique_ptr<kv::Machine> machine);
  void install_repair();
  void check_integrity(Output& out, store::Batch& batch, Now now);
  void apply(Now now);
  bool fetch_values(const Entry& entry);
  void each_owner(const Entry& entry, const std::function<void(ConnId)>& visit) const;
  void try_out(const Entry& entry);
  void wake_value_waiters();
  void wake_index_waiters();
  std::size_t memory_left() const;
  void confirm_reads();
  void checkpoint(store::Batch& batch, Now now);
  void compact(store::Batch& batch, Flight& flight);
  void expire_rows(Now now);

  PartitionId id_;
  const Options& options_;
  Host& host_;
  std::unique_ptr<raft::Raft> raft_;
  std::unique_ptr<kv::Machine> machine_;
  std::unique_ptr<kv::Machine> incoming_;  // filled by a snapshot's chunks
  raft::Output turn_;
  LogClock clock_;
  NoReply no_reply_;

  raft::Config config_;  // where the rows stand: not the newest one
  // Which nodes make up the group is on the disk before anything that they agreed on.
  std::optional<Bytes> first_record_;

  Outbox outbox_;
  Integrity integrity_;
  std::uint64_t elections_ = 0;
  Term led_term_;       // the last one that it saw a leader in
  Index heard_commit_;  // of leaders

  Instant sealed_at_;        // the last run
  std::size_t awaited_ = 0;  // commands that the open run waits for, until gather_until_; 0: none
  Instant gather_until_ = Instant::max();
  std::size_t unsent_runs_ = 0;  // at the back of the outbox, refused by raft for now
  bool resend_ = false;
  Instant resend_at_ = Instant::max();
  Duration resend_wait_{};  // doubles with each time that nothing came of the one before
  std::vector<Forward> forwarded_;
  NodeId sent_to_;
  Term sent_in_;
  std::deque<Entry> to_apply_;
  std::shared_ptr<const void> hold_ = std::make_shared<char>();
  bool apply_waits_ = false;           // for values that the first of them needs
  std::vector<kv::ColdRow> wanted_;    // of the next fetch; some twice
  std::vector<kv::ColdRow> asked_;     // of the one that is on its way
  std::vector<ConnId> value_waiters_;  // to be woken by any fetch
  bool fetching_ = false;              // one is on its way
  std::uint64_t fetches_ = 0;
  std::vector<ConnId> missed_;
  ConnId applying_;  // whose write takes effect right now

  std::uint64_t next_tag_ = 1;
  std::uint64_t confirmed_ = 0;
  Instant confirmed_as_of_;    // when its first reader asked
  bool barrier_open_ = false;  // waiting_.back() still takes readers; it goes once it is alone
  std::deque<Waiting> waiting_;
  std::vector<std::uint64_t> retry_tags_;
  std::vector<IndexWaiter> index_waiters_;

  bool needs_ticket_ = false;
  std::deque<Flight> flights_;
  std::vector<raft::Message> persisted_sends_;  // released by the disk, leave with the next drain
  Index durable_applied_;
  Index checkpoint_wanted_;
  Instant unled_since_;  // others have not heard the leader that this node hears
  Instant unled_at_ = Instant::min();
  Instant checkpoint_at_;
  bool checkpointing_ = false;
  bool installing_ = false;  // the snapshot's last chunk is on its way to disk
  std::deque<Mark> marks_;
  std::uint64_t log_bytes_ = 0;  // of entries applied since the start, and those that it found
  Instant wake_at_ = Instant::max();
};

}  // namespace kvorum::node
