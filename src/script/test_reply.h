// For tests: the start of a reply as text, and whether the reply is exactly one value.
#pragma once

#include <fmt/format.h>

#include "model/reply.h"

namespace kvorum::script {

class CheckedReply final : public ReplyWriter {
 public:
  void status(ByteView value) override { add("+", value, 0); }
  void integer(std::int64_t value) override { add(":", std::to_string(value), 0); }
  void bulk(ByteView value) override { add("", value, 0); }
  void nil() override { add("nil", "", 0); }
  void array(std::size_t count) override { add("*", std::to_string(count), count); }
  void map(std::size_t pairs) override { add("%", std::to_string(pairs), 2 * pairs); }
  void set(std::size_t count) override { add("~", std::to_string(count), count); }

  bool is_one_value() const { return missing_ == 0 && !has_surplus_; }
  const Bytes& text() const { return text_; }

 private:
  static constexpr std::size_t kMaxTextBytes = 4096;

  void put_error(const Error& error) override { add("-", error.detail, 0); }

  void add(ByteView type, ByteView value, std::size_t elements) {
    has_surplus_ = has_surplus_ || missing_ == 0;
    missing_ += elements - 1;
    if (text_.size() < kMaxTextBytes) {
      text_.append(text_.empty() ? "" : " ").append(type).append(value.substr(0, kMaxTextBytes));
    }
  }

  Bytes text_;
  std::size_t missing_ = 1;
  bool has_surplus_ = false;
};

}  // namespace kvorum::script
