#include "node/base/session/exec_reply.h"

#include "node/base/session/session.h"

namespace kvorum::node {

void ExecReply::status(ByteView text) {
  if (text != kPlaceholder || next_ == commands_.size()) {
    client_->status(text);
    return;
  }
  const auto command = std::move(commands_[next_++]);
  if (!session_.account->has_room(text.size())) {
    client_->error(session_.account->memory().refuse());
    return;
  }
  is_running_ = true;
  command->reply(session_);
  is_running_ = false;
}

}  // namespace kvorum::node
