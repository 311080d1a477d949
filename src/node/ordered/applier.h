// Applies committed entries to the state machine, a limited amount in each iteration.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "kv/machine.h"
#include "model/entry.h"
#include "model/reply.h"
#include "node/options.h"
#include "node/ordered/applied_state.h"
#include "node/ordered/cold_fetcher.h"
#include "node/ordered/proposer.h"
#include "node/ordered/write_listener.h"

namespace kvorum::node {

class Applier final : private kv::Observer {
 public:
  // Returns whether applying may go on in this iteration.
  using OnApplied = std::function<bool(const Entry&)>;

  Applier(AppliedState& state, Proposer& proposer, ColdFetcher& cold, WriteListener& listener)
      : state_(state), proposer_(proposer), cold_(cold), listener_(listener) {}

  // Moves the entries to the backlog.
  void on_committed(std::vector<Entry>& entries);
  void apply(const OnApplied& on_applied);
  bool has_work() const { return !backlog_.empty() && !cold_.blocks_apply(); }
  // Committed and not applied.
  std::deque<Entry>& backlog() { return backlog_; }
  // Nothing is applied while a copy of this exists.
  std::shared_ptr<const void> hold() const { return hold_; }
  // Reports the writes that the new state already contains.
  void on_state_replaced();

 private:
  // kv::Observer
  ReplyWriter& before(ClientId client, std::uint64_t seq) override;
  void after(ClientId client, std::uint64_t seq, Version version) override;
  void refused(ClientId client, std::uint64_t) override;

  AppliedState& state_;
  Proposer& proposer_;
  ColdFetcher& cold_;
  WriteListener& listener_;
  std::deque<Entry> backlog_;
  std::shared_ptr<const void> hold_ = std::make_shared<char>();
  std::vector<ConnId> missed_;
  ConnId applying_;  // whose write is taking effect
  NoReply no_reply_;
};

}  // namespace kvorum::node
