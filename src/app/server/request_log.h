// The file to which a server appends its clients' operations on strings, as a CSV history.
#pragma once

#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "base/error.h"
#include "base/ids.h"
#include "model/history.h"
#include "model/reply.h"
#include "node/base/request_trace.h"
#include "node/base/session/connections.h"

namespace kvorum::app {

// A request's row is written when it arrives, and the response's before the reply leaves, so a
// crash leaves an unknown outcome. So does an error, for which the format has no row.
class RequestLog {
 public:
  // Idle connections that keep their client number. The oldest one then continues under a new one.
  static constexpr std::size_t kMaxIdleClients = 10'000;

  // All logs of a cluster name the same session, so that `kvorum check` combines them.
  static Result<std::unique_ptr<RequestLog>> open(const std::string& path, ClusterId cluster);

  bool has_earlier_rows() const { return has_earlier_rows_; }

  // Call it for every request. The result must hear of the reply.
  std::unique_ptr<node::RequestTrace> on_request(const node::Session& session,
                                                 std::span<const ByteView> args);
  // The writer that the node must use in place of the connection's.
  ReplyWriter& observe_replies(node::ConnId conn, ReplyWriter& writer);
  // At the end of an event-loop iteration, when the node holds no writer.
  void release_writers();

 private:
  class ReplyValues;
  class Operation;

  std::uint32_t take_client_number(node::ConnId conn);
  void append(const HistoryRecord& record, bool is_response);
  void append_row(const std::string& row);

  std::string path_;
  std::string session_;
  std::ofstream file_;
  bool has_earlier_rows_ = false;
  bool has_warned_of_writes_ = false;
  std::uint32_t last_client_ = 0;
  // A client of a history has one open operation at most. So a connection takes a new number if it
  // pipelines, or if its last request got no response row.
  std::map<node::ConnId, std::uint32_t> idle_clients_;
  std::map<node::ConnId, std::shared_ptr<ReplyValues>> writers_;
};

}  // namespace kvorum::app
