// The node's replies, one by one, for fronts whose requests are all answered by a single value, or
// by one with its receipt.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "model/levels/level.h"
#include "model/levels/receipt.h"
#include "model/reply.h"

namespace kvorum::front {

class ScalarReplies final : public ReplyWriter {
 public:
  enum class Kind : std::uint8_t { kStatus, kInteger, kBulk, kNil, kError, kMany };
  struct Reply {
    Kind kind;
    ByteView text;              // kStatus, kBulk; kError: "CODE text", one line. Until the return
    std::int64_t number = 0;    // kInteger
    std::uint64_t version = 0;  // from the receipt; 0: none, or none that is a number
    std::uint32_t tag = 0;      // from it, too
    bool merges = false;        // Receipt::merges
  };

  // Gets a long value with its receipt, and the part of it from an offset. The reply is then a nil.
  using OnSlice = std::function<void(const Reply&, std::size_t offset, ByteView slice)>;

  explicit ScalarReplies(std::function<void(const Reply&)> on_reply, OnSlice on_slice = nullptr)
      : on_reply_(std::move(on_reply)), on_slice_(std::move(on_slice)) {}

  void status(ByteView text) override { take({Kind::kStatus, text}); }
  void integer(std::int64_t value) override { take({Kind::kInteger, {}, value}); }
  void bulk(ByteView bytes) override { take({Kind::kBulk, bytes}); }
  std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override {
    if (!on_slice_ || !ahead_ || !is_first_) {
      return ReplyWriter::bulk_slice(bytes, done, most);
    }
    const auto slice = bytes.substr(done, most);
    on_slice_({Kind::kBulk, bytes, 0, ahead_->version, ahead_->tag}, done, slice);
    if (done + slice.size() == bytes.size()) {
      nil();
    }
    return done + slice.size();
  }
  void receipt_ahead(const Receipt& receipt) override {
    ahead_ = {Kind::kBulk, {}, 0, receipt.version.packed, receipt.tag};
  }
  void nil() override { take({Kind::kNil, {}}); }
  void put_error(const Error& error) override { take({Kind::kError, to_string(error)}); }
  void array(std::size_t count) override { open(count); }
  void map(std::size_t pairs) override { open(2 * pairs); }
  // Behind the value, which is the first of two.
  void receipt(const Receipt& receipt, const Marks&) override {
    has_receipt_ = inside_ == 1;
    first_.version = receipt.version.packed;
    first_.tag = receipt.tag;
    first_.merges = receipt.merges;
    leave();
  }

  // Whole ones; an array counts once.
  std::uint64_t replies() const { return replies_; }

 private:
  void take(const Reply& reply) {
    if (inside_ == 0) {
      return tell(reply);
    }
    if (is_first_) {
      text_ = reply.text;
      first_ = reply;
      is_first_ = false;
    }
    leave();
  }

  void open(std::uint64_t elements) {
    if (inside_ == 0) {
      is_first_ = true;
      has_receipt_ = false;
    } else {
      first_ = is_first_ ? Reply{Kind::kMany, {}} : first_;
      is_first_ = false;
    }
    inside_ += elements + (inside_ == 0 ? 1 : 0);
    leave();
  }

  // An element, or what had elements, was counted.
  void leave() {
    if (--inside_ == 0) {
      first_.text = text_;
      tell(has_receipt_ ? first_ : Reply{Kind::kMany, {}});
      Bytes().swap(text_);
    }
  }

  void tell(const Reply& reply) {
    ++replies_;
    ahead_.reset();
    on_reply_(reply);
  }

  std::function<void(const Reply&)> on_reply_;
  OnSlice on_slice_;
  std::optional<Reply> ahead_;  // from receipt_ahead()
  std::uint64_t replies_ = 0;
  std::uint64_t inside_ = 0;      // values that the open array still lacks
  Reply first_{Kind::kMany, {}};  // of its elements
  Bytes text_;                    // that one's
  bool is_first_ = false;         // it comes next
  bool has_receipt_ = false;      // it is a value, and its receipt has come
};

}  // namespace kvorum::front
