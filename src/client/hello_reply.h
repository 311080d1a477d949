// Removes the reply to HELLO from the start of a connection's stream, so that the first request can
// be pipelined behind it. It does not matter whether HELLO succeeds.
#pragma once

#include <optional>
#include <utility>

#include "base/bytes.h"
#include "wire/reply_parser.h"

namespace kvorum::client {

class HelloReply {
 public:
  void expect() { parser_.emplace(); }

  // Returns the part of these bytes that follows the reply, or all of them if they are malformed.
  ByteView skip(ByteView bytes) {
    if (parser_) {
      parser_->feed(bytes);
      const auto reply = parser_->next();
      if (reply && !*reply) {
        return {};
      }
      if (reply) {
        bytes.remove_prefix(bytes.size() - parser_->buffered());
        refusal_ = may_be_refusal(**reply) ? "-" + (*reply)->text + "\r\n" : Bytes();
      }
      parser_.reset();
    }
    if (!bytes.empty()) {
      refusal_.clear();
    }
    return bytes;
  }

  // At the end of the stream: the error with which the server has refused the connection, if any.
  Bytes take_refusal() { return std::exchange(refusal_, {}); }

 private:
  static bool may_be_refusal(const wire::Reply& reply) {
    const auto& text = reply.text;
    return reply.is_error() && (text.starts_with("ERR ") || text.starts_with("DENIED ")) &&
           !text.starts_with("ERR unknown command");
  }

  std::optional<wire::ReplyParser> parser_;
  Bytes refusal_;
};

}  // namespace kvorum::client
