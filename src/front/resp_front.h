// Redis clients: wire/'s parser and writer as a front.
#pragma once

#include "front/front.h"
#include "wire/resp.h"
#include "wire/resp_writer.h"

namespace kvorum::front {

class RespFront final : public Front {
 public:
  RespFront(const wire::RequestLimits& limits, Bytes& out) : parser_(limits), writer_(out) {}

  void feed(ByteView bytes) override { parser_.feed(bytes); }
  void feed_scanned(ByteView bytes, const wire::ScannedRequests& scanned) override {
    parser_.feed(bytes, scanned);
  }
  void keep() override { parser_.keep(); }
  Status next() override {
    switch (parser_.next()) {
      case wire::RequestParser::Status::kNeedMore:
        return Status::kNeedMore;
      case wire::RequestParser::Status::kRequest:
        return Status::kRequest;
      case wire::RequestParser::Status::kRefused:
        return Status::kRefused;
      case wire::RequestParser::Status::kFatal:
        break;
    }
    return Status::kFatal;
  }
  std::span<const ByteView> args() const override { return parser_.args(); }
  bool has_more_input() const override { return parser_.buffered() > 0; }
  const Error& error() const override { return parser_.error(); }
  ReplyWriter& writer() override { return writer_; }
  std::uint64_t replies() const override { return writer_.replies(); }
  bool push(std::size_t elements) override {
    writer_.push(elements);
    return true;
  }
  int resp_version() const override { return writer_.protocol(); }
  void set_long_output(const wire::LongOutput& output) override { writer_.set_long_output(output); }
  void mute(std::uint64_t replies) override { writer_.mute(replies); }
  void set_protocol(int version) override { writer_.set_protocol(version); }
  bool within_request() const override { return parser_.buffered() > 0; }
  bool refuse_above(std::size_t bytes, const Error& error) override {
    return parser_.buffered() > bytes && parser_.refuse_incomplete(error);
  }
  Memory memory() const override { return {parser_.memory_bytes(), 0}; }
  std::size_t needed_bytes() const override { return parser_.needed_bytes(); }
  void expect_needed() override { parser_.expect_needed(); }
  std::span<char> room() override { return parser_.room(); }
  // The error says that nothing was done, which may be untrue of a repeated KV.ONCE. And an EXEC
  // that is pipelined behind a refused WATCH would run unguarded.
  bool refuse_incomplete(const Error& error) override {
    return !parser_.incomplete_has("KV.ONCE") && !parser_.incomplete_has("WATCH") &&
           parser_.refuse_incomplete(error);
  }

 private:
  wire::RequestParser parser_;
  wire::RespWriter writer_;
};

}  // namespace kvorum::front
