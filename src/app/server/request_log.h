// The file to which a server appends its clients' operations on strings, as a CSV history.
#pragma once

#include <cstdint>
#include <fstream>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/ids.h"
#include "model/history.h"
#include "model/reply.h"
#include "node/base/request_trace.h"
#include "node/base/session/connections.h"

namespace kvorum::app {

// A request's row is written when it arrives, and the response's before the reply leaves, so a
// crash leaves an unknown outcome. So does an error, for which the format has no row.
//
// All logs of a cluster name its bootstrap id as their session, so that `kvorum check` combines
// them. A cluster id would not do, because a new cluster with the same settings has it too.
class RequestLog {
 public:
  // Idle connections that keep their client number. The oldest one then continues under a new one.
  static constexpr std::size_t kMaxIdleClients = 10'000;
  // Of the rows that wait for the bootstrap id. Above it, the log cannot be checked.
  static constexpr std::size_t kMaxEarlyBytes = std::size_t{16} << 20;

  // `bootstrap_id` is that of the data directory, or 0 if it has none yet.
  static Result<std::unique_ptr<RequestLog>> open(const std::string& path, Formation bootstrap_id);

  bool awaits_bootstrap() const { return session_.empty(); }
  // Renames the file if it has the rows of another cluster, and writes the rows that have waited.
  void on_bootstrap(Formation bootstrap_id);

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
  // These rows lack the session, and begin with a comma.
  void append_row(const std::string& row);
  std::string unrecorded_row(ByteView what);
  void mark_as_incomplete();

  std::string path_;
  std::string session_;
  std::ofstream file_;
  std::vector<std::string> early_rows_;
  std::size_t early_bytes_ = 0;
  bool has_warned_of_writes_ = false;
  std::uint32_t last_client_ = 0;
  // A client of a history has one open operation at most. So a connection takes a new number if it
  // pipelines, or if its last request got no response row.
  std::map<node::ConnId, std::uint32_t> idle_clients_;
  std::map<node::ConnId, std::shared_ptr<ReplyValues>> writers_;
};

}  // namespace kvorum::app
