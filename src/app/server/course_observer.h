// What a server with a request log observes: it records the requests, and prints its keys at a
// dump.
#pragma once

#include <memory>
#include <span>

#include "app/server/request_log.h"
#include "node/base/observer.h"

namespace kvorum::app {

class CourseObserver final : public node::Observer {
 public:
  // `activity` prints the lines of --verbose. Unless `is_verbose`, it hears only of dumps.
  CourseObserver(RequestLog* requests, node::Observer& activity, bool is_verbose)
      : requests_(requests), activity_(activity), is_verbose_(is_verbose) {}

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
  RequestLog* const requests_;  // null: the file could not be opened
  node::Observer& activity_;
  const bool is_verbose_;
};

}  // namespace kvorum::app
