// Changes replies on their way to the client. It passes on whatever a subclass does not override.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/reply.h"

namespace kvorum::node {

struct Session;

class ReplyFilter : public ReplyWriter {
 public:
  // Returns the writer to use in place of `client`.
  virtual ReplyWriter& around(ReplyWriter& client) {
    client_ = &client;
    return *this;
  }

  void status(ByteView text) override { client_->status(text); }
  void integer(std::int64_t value) override { client_->integer(value); }
  void bulk(ByteView bytes) override { client_->bulk(bytes); }
  void bulk_parts(std::span<const ByteView> parts) override { client_->bulk_parts(parts); }
  std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override {
    return client_->bulk_slice(bytes, done, most);
  }
  void nil() override { client_->nil(); }
  void array(std::size_t count) override { client_->array(count); }
  void map(std::size_t pairs) override { client_->map(pairs); }
  void receipt(const Receipt& receipt, const Marks& marks) override {
    client_->receipt(receipt, marks);
  }
  bool take_report(StatusReply& reply) override { return client_->take_report(reply); }
  void nil_array() override { client_->nil_array(); }
  void set(std::size_t count) override { client_->set(count); }
  void real(ByteView number) override { client_->real(number); }
  void boolean(bool value) override { client_->boolean(value); }
  void big_number(ByteView digits) override { client_->big_number(digits); }
  void verbatim(ByteView format, ByteView text) override { client_->verbatim(format, text); }
  void pairs(std::size_t count) override { client_->pairs(count); }
  void pair() override { client_->pair(); }
  void nested_map(std::size_t count) override { client_->nested_map(count); }
  void nested_pair() override { client_->nested_pair(); }
  void unframed(ByteView bytes) override { client_->unframed(bytes); }

 protected:
  ReplyWriter* client_ = nullptr;

 private:
  void put_error(const Error& error) override { client_->error(error); }
};

// For all replies on a port that presents the node in another way.
class PortFilter : public ReplyFilter {
 public:
  // For HELLO.
  virtual ByteView mode() const = 0;
  virtual bool is_replica() const = 0;
  // Runs a node command that differs on this port, and returns whether it was one.
  virtual bool intercept(Handler handler, Session& session, Args args, ReplyWriter& reply) = 0;
};

}  // namespace kvorum::node
