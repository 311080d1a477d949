// Several partitions' or nodes' replies as one.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/bytes.h"
#include "base/parse.h"
#include "kv/base/kept_reply.h"
#include "model/reply.h"

namespace kvorum::node {

// Keeps the elements of all arrays that it is given, to hand them on; of numbers, and
// of bulks that read as hexadecimal ones, it keeps the sum.
class Gather final : public ReplyWriter {
 public:
  void status(ByteView text) override {
    keep(0, [&] { recorder_.status(text); });
  }
  void integer(std::int64_t value) override {
    sum_ += value;
    keep(0, [&] { recorder_.integer(value); });
  }
  void bulk(ByteView bytes) override {
    if (left_ == 0) {
      hex_sum_ += parse_number<std::uint64_t>(bytes, 16).value_or(0);
    }
    keep(0, [&] { recorder_.bulk(bytes); });
  }
  void nil() override {
    keep(0, [&] { recorder_.nil(); });
  }
  void put_error(const Error& error) override {
    keep(0, [&] { recorder_.put_error(error); });
  }
  void array(std::size_t count) override {
    keep(count, [&] { recorder_.array(count); });
  }
  void map(std::size_t pairs) override {
    keep(2 * pairs, [&] { recorder_.map(pairs); });
  }

  std::int64_t sum() const { return sum_; }
  std::uint64_t hex_sum() const { return hex_sum_; }
  std::size_t elements() const { return elements_; }
  void replay_elements(ReplyWriter& reply) const { kv::replay(recorded_, reply); }

 private:
  // A value that has `inside` more in it.
  template <class Record>
  void keep(std::size_t inside, Record record) {
    if (left_ == 0) {
      elements_ += inside;
    } else {
      --left_;
      record();
    }
    left_ += inside;
  }

  Bytes recorded_;
  kv::ReplyRecorder recorder_{recorded_};
  std::size_t left_ = 0;  // values that the open array still lacks
  std::size_t elements_ = 0;
  std::int64_t sum_ = 0;
  std::uint64_t hex_sum_ = 0;
};

}  // namespace kvorum::node
