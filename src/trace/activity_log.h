// The lines of `kvorum server --verbose`: one for each request, replicated write, conflict and
// repair (docs/reference/verbose.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/base/observer.h"
#include "node/replication/ordered/key_events.h"

namespace kvorum::trace {

// One command of a Raft log gets a line for each of this many keys, and one for the rest.
inline constexpr std::size_t kMaxLoggedKeys = 16;
inline constexpr std::size_t kMaxLoggedArguments = 6;
// After KV.DUMP, this many keys of the node's own replica get a line.
inline constexpr std::size_t kMaxDumpedKeys = 1000;

// A request as the log shows it. Only data commands have arguments, and scripts only their keys,
// so it contains no password.
std::string request_text(std::span<const ByteView> args);

class ActivityLog final : public node::Observer, private node::KeyObserver {
 public:
  // Must not block. A request that accesses no data has the level kDebug.
  using Print = std::function<void(node::LogLevel, const std::string&)>;

  ActivityLog(NodeId self, Print print) : self_(self), print_(std::move(print)) {}

  // node::Observer
  node::KeyObserver* attach(const node::Node& node, const node::Metadata& metadata) override;
  std::unique_ptr<node::RequestTrace> on_request(const node::Session& session,
                                                 std::span<const ByteView> args) override;
  void on_start() override {}
  void on_link(NodeId /*peer*/, bool /*up*/) override {}
  void on_receive(PartitionId /*partition*/, const raft::Message& /*message*/) override {}
  void on_receive(const Forward& /*forward*/) override {}
  void on_receive(const dynamo::Message& message) override;
  void on_drain(const node::Node& node, const node::Output& out) override;

 private:
  class LoggedRequest;

  // What the command that is being applied has done to a partition so far.
  struct Changes {
    struct Key {
      std::string name;  // escaped, like the next
      std::string effect;
    };
    PartitionId partition;
    std::vector<Key> keys;
    bool has_more = false;
  };

  // node::KeyObserver
  bool observes(PartitionId partition) const override;
  void on_key_changed(PartitionId partition, ByteView key) override;
  void on_flush(PartitionId partition) override;
  void after_write(PartitionId partition, const Command& command, const kv::Table& table) override;
  void on_event(PartitionId partition, const kv::KeyEvent& event) override;
  void after_command(PartitionId partition, LogPosition at, Version version) override;

  static Changes& changes_of(std::vector<Changes>& all, PartitionId partition);
  void print_expired();
  void print_changes(const Changes& changes, Index index, Version version) const;
  void print_received(const dynamo::Message& message, const Keyspace& keyspace, ByteView key,
                      ByteView bytes) const;
  void print_sent(const dynamo::Message& message) const;
  void print_conflicts();
  void print_dump(const Keyspace& keyspace) const;
  std::string receipt_fields(const Receipt& receipt) const;
  std::string leader_field(PartitionId partition) const;
  void print(const char* kind, const std::string& text, PartitionId partition,
             const std::string& fields) const;

  const NodeId self_;
  const Print print_;
  const node::Node* node_ = nullptr;
  const node::Metadata* metadata_ = nullptr;
  bool is_running_ = false;       // the node has finished loading its data
  std::vector<Changes> changes_;  // a long command yields to other partitions
  std::vector<Changes> expired_;  // these belong to no command
  std::uint64_t last_conflict_ = 0;
};

}  // namespace kvorum::trace
