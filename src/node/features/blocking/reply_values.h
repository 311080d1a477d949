// The values of a reply, without its structure.
#pragma once

#include <cstdint>
#include <vector>

#include "model/reply.h"

namespace kvorum::node {

class ReplyValues final : public ReplyWriter {
 public:
  std::vector<Bytes> strings;
  std::int64_t number = 0;  // the last integer
  bool failed = false;

  void status(ByteView) override {}
  void integer(std::int64_t value) override { number = value; }
  void bulk(ByteView bytes) override { strings.emplace_back(bytes); }
  void nil() override {}
  void array(std::size_t) override {}
  void map(std::size_t) override {}

 private:
  void put_error(const Error&) override { failed = true; }
};

}  // namespace kvorum::node
