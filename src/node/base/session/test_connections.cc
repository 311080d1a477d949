#include "node/base/session/test_connections.h"

namespace kvorum::node {

ReplyWriter& TextConnections::reply(ConnId conn) {
  current_ = conn;
  return *this;
}

ReplyWriter* TextConnections::push(ConnId conn, std::size_t elements) {
  reply(conn).array(elements);
  return this;
}

void TextConnections::add(std::string text) {
  ++told;
  auto& arrays = open_[current_];
  if (arrays.empty()) {
    replies[current_].push_back(std::move(text));
    return;
  }
  arrays.back().text += (arrays.back().text.size() > 1 ? " " : "") + text;
  --arrays.back().left;
  close_full();
}

void TextConnections::open(std::size_t count) {
  open_[current_].push_back({count, "["});
  close_full();
}

void TextConnections::close_full() {
  auto& arrays = open_[current_];
  if (!arrays.empty() && arrays.back().left == 0) {
    auto text = arrays.back().text + "]";
    arrays.pop_back();
    add(std::move(text));
  }
}

}  // namespace kvorum::node
