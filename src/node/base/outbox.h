// A node's writes of one partition, from the moment a client hands them in until the node itself
// has applied them.
//
// Commands collect in an open run; seal() numbers them and closes it. Closed runs are kept, and
// sent again from the first unapplied one on whenever they may have been lost (go-back-N): the
// state machine takes each number once, in order.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/command.h"
#include "node/base/options.h"

namespace kvorum::node {

class Outbox {
 public:
  // Each new command increments `submitted`, unless that is null.
  explicit Outbox(ClientId client, std::uint64_t* submitted = nullptr)
      : client_(client), submitted_(submitted) {}
  void count_in(std::uint64_t* submitted) { submitted_ = submitted; }

  struct Run {
    std::uint64_t first_seq = 0;
    SharedBytes bytes;           // head and commands, as they go into the log
    std::vector<ConnId> owners;  // who gets the reply to each; 0: nobody any more
    bool needs_evaluation = false;
    bool has_abandoned = false;  // since the last withdraw()
    int leader_changes = 0;
    std::uint64_t last_seq() const { return first_seq + owners.size() - 1; }
  };

  // Adds a command at the end of the open run.
  void push(const Command& command, ConnId owner);
  // The same for an encoded command, whose buffer is taken over: a long one is not copied if it has
  // spare capacity for the open run.
  void adopt(Bytes encoded, ConnId owner);
  bool empty() const { return runs_.empty() && open_.empty(); }
  bool has_open() const { return !open_.empty(); }
  std::size_t open_bytes() const { return filled_bytes_ + open_bytes_.size(); }
  std::size_t open_commands() const { return open_.size(); }
  std::uint64_t done() const { return done_; }  // applied through this number

  // Numbers the open run's commands and closes it, in pieces that fit an entry. Returns how many
  // runs were added.
  std::size_t seal(std::uint32_t cluster_version);
  std::uint64_t seals() const { return seals_; }  // so far: what was handed in since is not sent

  const std::deque<Run>& runs() const { return runs_; }  // closed and not wholly applied, in order
  std::size_t bytes() const { return closed_bytes_ + open_bytes(); }
  ClientId client() const { return client_; }

  // Who waits for command `seq`; 0 if nobody.
  ConnId owner(std::uint64_t seq) const;
  // The number of the connection's first sent command.
  std::optional<std::uint64_t> first_of(ConnId owner) const;
  // Commands up to and including `seq` were applied. Owners whose command was passed over unseen
  // (its effect came with a snapshot) are appended to `missed`. Returns false, and changes nothing,
  // if this outbox has not used that number.
  bool applied(std::uint64_t seq, std::vector<ConnId>& missed);
  // All below `next` came with a snapshot. Returns false as applied() does.
  bool passed(std::uint64_t next, std::vector<ConnId>& missed);

  // The connection gives up on its first waiting command: true if it was never sent and now never
  // will be, false if it may take effect yet.
  bool abandon(ConnId owner);

  // An evaluated command may be what killed a leader. So once it has outlived two leaders or its
  // deadline, a refusal takes its place and its number; the form that commits first is the outcome.
  void on_leader_changed();
  // Makes those replacements, and returns whether there were any.
  bool withdraw();
  // Of all commands that are not applied yet.
  std::vector<ConnId> owners() const;

 private:
  struct Open {
    std::size_t end;  // of the command in its buffer
    ConnId owner;
    bool needs_evaluation = false;
    bool alone = false;  // in its run: a script that every node runs, and that cannot yield
    bool cancelled = false;
  };
  // An earlier buffer of the open run, which was too long to be moved when more commands came.
  struct Filled {
    Bytes bytes;
    std::size_t end;  // of its commands in open_
  };
  void make_room(std::size_t bytes);
  void add_open(const Command& command, std::size_t end, ConnId owner);
  void close_buffer(Bytes& buffer, std::span<Open> commands, std::uint32_t cluster_version);
  void close_piece(Bytes& buffer, std::span<Open> commands, std::size_t from, std::size_t to,
                   std::uint32_t cluster_version);

  ClientId client_;
  std::uint64_t* submitted_;
  std::uint64_t next_seq_ = 1;
  std::uint64_t seals_ = 0;
  std::uint64_t done_ = 0;  // applied through this one
  std::deque<Run> runs_;
  std::size_t closed_bytes_ = 0;
  bool may_withdraw_ = false;
  std::vector<Open> open_;
  std::vector<Filled> filled_;
  std::size_t filled_bytes_ = 0;
  Bytes open_bytes_;
  std::size_t expected_bytes_ = 0;  // of the next run, judging by the last one
};

}  // namespace kvorum::node
