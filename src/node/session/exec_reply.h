// Node commands in a transaction, such as TIME or CLIENT SETNAME. The log holds only a placeholder
// for each. The client's node runs the command when it writes the placeholder's reply, so a
// transaction that is aborted runs none, and their arguments and replies are never replicated.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "model/reply.h"
#include "node/session/request.h"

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
  void integer(std::int64_t value) override { client_->integer(value); }
  void bulk(ByteView bytes) override { client_->bulk(bytes); }
  void bulk_parts(std::span<const ByteView> parts) override { client_->bulk_parts(parts); }
  std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override {
    return client_->bulk_slice(bytes, done, most);
  }
  void nil() override { client_->nil(); }
  void array(std::size_t count) override { client_->array(count); }
  void map(std::size_t pairs) override { client_->map(pairs); }
  void receipt(const Receipt& receipt, const Marks& marks) override {
    client_->receipt(receipt, marks);
  }
  void nil_array() override { client_->nil_array(); }
  void set(std::size_t count) override { client_->set(count); }
  void real(ByteView number) override { client_->real(number); }
  void boolean(bool value) override { client_->boolean(value); }
  void big_number(ByteView digits) override { client_->big_number(digits); }
  void verbatim(ByteView format, ByteView text) override { client_->verbatim(format, text); }
  void pairs(std::size_t count) override { client_->pairs(count); }
  void pair() override { client_->pair(); }
  void nested_map(std::size_t count) override { client_->nested_map(count); }
  void nested_pair() override { client_->nested_pair(); }

 private:
  void put_error(const Error& error) override { client_->error(error); }

  Session& session_;
  std::vector<RequestPtr> commands_;
  std::size_t next_ = 0;
  ReplyWriter* client_ = nullptr;
  bool is_running_ = false;  // a node command writes to the client directly
};

}  // namespace kvorum::node
