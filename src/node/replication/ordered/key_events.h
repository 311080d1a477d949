// Passes on to other modules what the applied entries do to the keys.
#pragma once

#include <algorithm>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "kv/base/key_listener.h"
#include "model/entry.h"

namespace kvorum::node {

struct ReadTask;

// The rules of kv::KeyListener apply: note the event, and act at the end of the iteration.
class KeyObserver {
 public:
  using Reads = std::vector<std::shared_ptr<ReadTask>>;

  virtual ~KeyObserver() = default;
  // Asked before each slice of applying. A partition that nobody observes reports nothing.
  virtual bool observes(PartitionId partition) const = 0;
  // If the next two are all that it needs, it costs less while it is the only observer.
  virtual bool needs_only_changes() const { return false; }
  virtual void on_key_changed(PartitionId, ByteView /*key*/) {}
  virtual void on_flush(PartitionId) {}
  virtual void before_write(PartitionId, const Command&, const kv::Table&) {}
  virtual void after_write(PartitionId, const Command&, const kv::Table&) {}
  virtual void on_event(PartitionId, const kv::KeyEvent&) {}
  virtual void on_publish(PartitionId, ByteView /*channel*/, ByteView /*payload*/,
                          bool /*sharded*/) {}
  // After each command of the log, with a transaction or a script as one.
  virtual void after_command(PartitionId, LogPosition, Version) {}
  // Follows that. The keys may be read, and the reads that it adds run before the next command.
  virtual void add_reads(PartitionId, Reads&) {}
  // A snapshot or a repair has replaced the keys; the entries in between were not reported.
  virtual void on_state_replaced(PartitionId) {}
  // Whether it reserves new elements for blocked clients when the leader applies them.
  virtual bool reserves_elements(PartitionId) const { return false; }
};
using KeyObservers = std::vector<KeyObserver*>;

class KeyEvents final : private kv::KeyListener {
 public:
  KeyEvents(PartitionId partition, const KeyObservers& observers)
      : partition_(partition), all_(observers) {}

  // Null if nobody observes the partition now.
  kv::KeyListener* listener() {
    active_.clear();
    std::copy_if(all_.begin(), all_.end(), std::back_inserter(active_),
                 [this](const KeyObserver* one) { return one->observes(partition_); });
    if (active_.size() == 1 && active_.front()->needs_only_changes()) {
      only_changes_.observer = active_.front();
      active_.clear();
      return &only_changes_;
    }
    return active_.empty() ? nullptr : this;
  }

  bool is_observed() const { return !active_.empty(); }
  // A follower that applied an entry before the leader would see its elements without their
  // reservations, and let a new client overtake the blocked ones.
  bool must_apply_at_leader_first() const {
    return std::ranges::any_of(
        all_, [this](const KeyObserver* one) { return one->reserves_elements(partition_); });
  }

  KeyObserver::Reads after_command(LogPosition at, Version version) {
    KeyObserver::Reads reads;
    for (auto* observer : active_) {
      observer->after_command(partition_, at, version);
      observer->add_reads(partition_, reads);
    }
    return reads;
  }

  void on_state_replaced() {
    for (auto* observer : all_) {
      observer->on_state_replaced(partition_);
    }
  }

 private:
  struct OnlyChanges final : kv::KeyListener {
    explicit OnlyChanges(PartitionId id) : partition(id) {}
    void on_key_changed(ByteView key) override { observer->on_key_changed(partition, key); }
    void on_flush() override { observer->on_flush(partition); }

    PartitionId partition;
    KeyObserver* observer = nullptr;
  };

  void on_key_changed(ByteView key) override {
    for (auto* observer : active_) {
      observer->on_key_changed(partition_, key);
    }
  }

  void on_flush() override {
    for (auto* observer : active_) {
      observer->on_flush(partition_);
    }
  }

  void before_write(const Command& command, const kv::Table& table) override {
    for (auto* observer : active_) {
      observer->before_write(partition_, command, table);
    }
  }

  void after_write(const Command& command, const kv::Table& table) override {
    for (auto* observer : active_) {
      observer->after_write(partition_, command, table);
    }
  }

  void on_event(const kv::KeyEvent& event) override {
    for (auto* observer : active_) {
      observer->on_event(partition_, event);
    }
  }

  void on_publish(ByteView channel, ByteView payload, bool sharded) override {
    for (auto* observer : active_) {
      observer->on_publish(partition_, channel, payload, sharded);
    }
  }

  PartitionId partition_;
  const KeyObservers& all_;
  KeyObservers active_;
  OnlyChanges only_changes_{partition_};
};

}  // namespace kvorum::node
