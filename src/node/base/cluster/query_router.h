// The table that routes a peer's query to the module that handles its opcode.
#pragma once

#include <boost/container/flat_map.hpp>
#include <functional>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "model/cluster/peer_command.h"
#include "model/cluster/query.h"

namespace kvorum::node {

class QueryRouter {
 public:
  // Returns false if the query is malformed.
  using Handler = std::function<bool(const Query&)>;

  // Routes the opcode to part.on_query().
  template <class Part>
  void add(PeerOp op, Part& part) {
    add(op, Handler(std::bind_front(&Part::on_query, &part)));
  }
  // Routes Message::kOp to part.on_message(query, message), which returns nothing, or false for an
  // invalid message.
  template <class Message, class Part>
  void add(Part& part) {
    add(Message::kOp, Handler([&part](const Query& query) {
          auto message = decode_message<Message>(query.command);
          if (!message) {
            return false;
          }
          if constexpr (std::is_void_v<decltype(part.on_message(query, std::move(*message)))>) {
            part.on_message(query, std::move(*message));
            return true;
          } else {
            return part.on_message(query, std::move(*message));
          }
        }));
  }
  void add(PeerOp op, Handler handler) {
    const bool is_new = handlers_.emplace(op, std::move(handler)).second;
    CHECK(is_new, "opcode {} has two handlers", static_cast<int>(op));
  }

  // Returns false if the opcode has no handler, or the query is malformed.
  bool route(const Query& query) const {
    const auto found = handlers_.find(Reader(query.command).fixed<PeerOp>());
    return found != handlers_.end() && found->second(query);
  }

 private:
  boost::container::flat_map<PeerOp, Handler> handlers_;
};

}  // namespace kvorum::node
