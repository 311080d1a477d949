// Replies as RESP bytes, appended to a connection's output as they are given.
#pragma once

#include <cstdint>
#include <utility>

#include "model/reply.h"
#include "wire/long_output.h"

namespace kvorum::wire {

class RespWriter final : public ReplyWriter {
 public:
  explicit RespWriter(Bytes& out) : client_(out), out_(&out) {}

  RespWriter(const RespWriter&) = delete;

  void set_long_output(LongOutput output) { long_output_ = std::move(output); }
  void set_protocol(int version) { resp3_ = version >= 3; }
  int protocol() const { return resp3_ ? 3 : 2; }

  void status(ByteView text) override;
  void integer(std::int64_t value) override;
  void bulk(ByteView bytes) override;
  void bulk_parts(std::span<const ByteView> parts) override;
  std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override;
  void nil() override;
  void put_error(const Error& error) override;
  void array(std::size_t count) override;
  void map(std::size_t pairs) override;
  void nil_array() override;
  void set(std::size_t count) override;
  void real(ByteView number) override;
  void boolean(bool value) override;
  void big_number(ByteView digits) override;
  void verbatim(ByteView format, ByteView text) override;
  void nested_map(std::size_t count) override { resp3_ ? map(count) : array(count); }
  void nested_pair() override { resp3_ ? void() : array(2); }
  void pairs(std::size_t count) override { array(resp3_ ? count : 2 * count); }
  void pair() override {
    if (resp3_) {
      array(2);
    }
  }
  void unframed(ByteView bytes) override { out_->append(bytes); }

  // Begins a message that answers no request, so it does not count among replies().
  void push(std::size_t elements);
  // Discards so many of the next replies, which still count. Call it between two replies.
  void mute(std::uint64_t replies);

  // Replies that are whole, elements of arrays not counted.
  std::uint64_t replies() const { return replies_; }

 private:
  void line(char type, ByteView text);
  void number(char type, std::int64_t value);
  // One value was written, with `elements` more to come inside it.
  [[gnu::always_inline]] void count(std::uint64_t elements) {
    pending_ = (pending_ == 0 ? 0 : pending_ - 1) + elements;
    replies_ += pending_ == 0 ? 1 : 0;
    if (muted_until_ != 0 && pending_ == 0) [[unlikely]] {
      mute(muted_until_ - replies_);
    }
  }

  Bytes& client_;
  Bytes discarded_;
  Bytes* out_;                     // one of these two
  std::uint64_t muted_until_ = 0;  // a value of replies_; 0: not muted
  std::uint64_t replies_ = 0;
  std::uint64_t pending_ = 0;  // values that the open reply still lacks
  bool resp3_ = false;
  LongOutput long_output_;
};

}  // namespace kvorum::wire
