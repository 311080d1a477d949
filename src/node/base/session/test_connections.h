// For tests: client connections that record their replies.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/base/session/connections.h"

namespace kvorum::node {

// Renders replies as text: OK, (integer) 1 as 1, bulk as "v", nil, -ERR ..., [a b].
class TextConnections final : public Connections, private ReplyWriter {
 public:
  TextConnections() { count_errors(counted.errors); }
  ReplyWriter& reply(ConnId conn) override;
  ReplyWriter* push(ConnId conn, std::size_t elements) override;
  void set_protocol(ConnId, int) override {}
  void close_after_replies(ConnId conn) override { closed.insert(conn); }
  void cut(ConnId conn) override { closed.insert(conn); }
  std::size_t unread(ConnId) override { return unread_bytes; }
  void pause(bool on) override { paused = on; }
  bool has_more_input(ConnId conn) override { return pipelining.contains(conn); }
  bool has_room(ConnId conn) override { return !full.contains(conn); }
  std::optional<ByteView> watched_prefix(ConnId conn) override {
    const auto found = prefixes.find(conn);
    return found != prefixes.end() ? std::optional<ByteView>(found->second) : std::nullopt;
  }
  ClientSocket socket(ConnId) override { return {local_address}; }
  ClientFigures figures() const override { return counted; }

  ClientFigures counted;
  std::map<ConnId, std::vector<std::string>> replies;
  std::set<ConnId> pipelining;             // more input follows each of their requests
  std::map<ConnId, std::string> prefixes;  // of the connections that stand for HTTP watches
  std::set<ConnId> closed;
  std::set<ConnId> full;  // their clients do not read
  std::size_t told = 0;   // replies, and elements of arrays
  bool paused = false;
  std::string local_address;     // of each connection
  std::size_t unread_bytes = 0;  // of each connection

 private:
  void status(ByteView text) override { add(std::string(text)); }
  void integer(std::int64_t value) override { add(std::to_string(value)); }
  void bulk(ByteView bytes) override { add('"' + std::string(bytes) + '"'); }
  void nil() override { add("nil"); }
  void put_error(const Error& error) override { add('-' + to_string(error)); }
  void array(std::size_t count) override { open(count); }
  void map(std::size_t pairs) override { open(2 * pairs); }
  void add(std::string text);
  void open(std::size_t count);
  void close_full();

  struct Array {
    std::size_t left;
    std::string text;
  };
  ConnId current_;
  std::map<ConnId, std::vector<Array>> open_;
};

}  // namespace kvorum::node
