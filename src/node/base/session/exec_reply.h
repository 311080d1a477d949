// Node commands in a transaction, such as TIME or CLIENT SETNAME. The log holds only a placeholder
// for each. The client's node runs the command when it writes the placeholder's reply, so a
// transaction that is aborted runs none, and their arguments and replies are never replicated.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "model/reply.h"
#include "node/base/session/request.h"

namespace kvorum::node {

// Passes the reply of EXEC on, with the replies of the node commands in place of the placeholders.
class ExecReply final : public ReplyFilter {
 public:
  static constexpr ByteView kPlaceholder = "(reply of a node command)";  // a status

  // The commands must be immediate requests.
  ExecReply(Session& session, std::vector<RequestPtr> commands)
      : session_(session), commands_(std::move(commands)) {}

  ReplyWriter& around(ReplyWriter& client) override {
    client_ = &client;
    return is_running_ ? client : *this;
  }

  void status(ByteView text) override;

 private:
  Session& session_;
  std::vector<RequestPtr> commands_;
  std::size_t next_ = 0;
  bool is_running_ = false;  // a node command writes to the client directly
};

}  // namespace kvorum::node
