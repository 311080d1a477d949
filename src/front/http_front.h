// HTTP clients: requests to exchanges, exchanges to commands for the node, responses in the order
// of the requests. docs/developing/http.md has what is served.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/check.h"
#include "front/front.h"
#include "front/http_exchange.h"
#include "front/http_login.h"
#include "wire/stream_buffer.h"

namespace kvorum::front {

class HttpFront final : public Front {
 public:
  // The options outlive the front.
  HttpFront(const HttpOptions& options, Bytes& out);

  void feed(ByteView bytes) override;
  void keep() override;
  Status next() override;
  std::span<const ByteView> args() const override { return args_; }
  bool continues_read() const override;
  std::optional<ByteView> watched_prefix() const override;
  const Error& error() const override { return no_error_; }
  ReplyWriter& writer() override { return replies_; }
  std::uint64_t replies() const override { return replies_.replies(); }
  bool finished() const override { return ended_ && pending_.empty(); }
  bool within_request() const override { return !buffer_.rest().empty() || parser_.within_body(); }
  bool refuse_above(std::size_t bytes, const Error& error) override;
  Memory memory() const override;
  std::size_t needed_bytes() const override;
  bool refuse_incomplete(const Error& error) override;
  Duration patience() const override;
  void expire() override;
  void on_closing() override;
  void on_session_outdated() override { is_outdated_ = true; }
  void reject_pipeline(const Error& error) override;

 private:
  // Requests whose responses are not written yet. Those that the node knows nothing of may wait for
  // one that it takes long to answer.
  static constexpr std::size_t kMaxPending = 256;

  // A ReplyWriter that hands each whole reply to the front.
  class Replies final : public ReplyWriter {
   public:
    explicit Replies(HttpFront& front) : front_(front) {}
    void status(ByteView text) override { (tree_.status(text), look()); }
    void integer(std::int64_t value) override { (tree_.integer(value), look()); }
    void bulk(ByteView bytes) override { (tree_.bulk(bytes), look()); }
    std::size_t bulk_slice(ByteView bytes, std::size_t done, std::size_t most) override {
      const auto slice = bytes.substr(done, most);
      if (!tree_.is_at_first() || !front_.put_slice(bytes.size(), slice)) {
        return ReplyWriter::bulk_slice(bytes, done, most);
      }
      if (done + slice.size() == bytes.size()) {
        bulk({});
      }
      return done + slice.size();
    }
    void receipt_ahead(const Receipt& receipt) override { front_.take(receipt, {}); }
    void nil() override { (tree_.nil(), look()); }
    void put_error(const Error& error) override { (tree_.error(error), look()); }
    void array(std::size_t count) override { (tree_.array(count), look()); }
    void map(std::size_t pairs) override { (tree_.map(pairs), look()); }
    void receipt(const Receipt& receipt, const Marks& marks) override {
      front_.take(receipt, marks);
      nil();
    }
    bool take_report(StatusReply& reply) override {
      front_.take_report(std::move(reply));
      nil();
      return true;
    }
    std::uint64_t replies() const { return tree_.replies(); }
    std::size_t memory_bytes() const { return tree_.memory_bytes(); }

   private:
    void look() {
      if (tree_.is_whole()) {
        front_.take(tree_.take());
      }
    }

    HttpFront& front_;
    ReplyTree tree_;
  };

  // What the commands under way are for. An exchange begins after the other stages that it needs.
  enum class Stage : std::uint8_t { kLogin, kSelect, kSession, kExchange };

  struct Pending {
    std::unique_ptr<Exchange> exchange;
    Stage stage = Stage::kExchange;
    // Its Host is foreign, so it must not run as a `default` that needs no password.
    bool checks_host = false;
    bool done = false;
    bool is_sliced = false;       // its response is written while the value arrives
    std::vector<Words> commands;  // of the step under way
    std::size_t sent = 0;         // of them
    std::vector<ReplyTree::Taken> answers;
    std::size_t held = 0;   // bytes: what an exchange with steps keeps, and replies of this step
    HttpResponse response;  // once done
    std::size_t request_bytes = 0;  // counted in request_bytes_
    Framing framing;
    std::optional<Login> login;
    Bytes origin;  // to be told that it may see the response; empty: no one to tell
  };

  // The credentials of a request with a long body are checked before the body is complete.
  struct EarlyLogin {
    enum class State : std::uint8_t { kNone, kDue, kAsked, kAnswered };
    State state = State::kNone;
    Login login;
    std::optional<Error> denial;  // the response to the request, whose body is dropped
  };

  void deny(const Error& error);
  Status begin_request();
  void refuse(const HttpRefusal& refusal);
  void log_in(Pending& pending);
  void on_login(Pending& pending, std::span<const ReplyTree::Taken> answers);
  void select(Pending& pending);
  void set_session(Pending& pending);
  void begin_exchange(Pending& pending);
  void step(Pending& pending, Step step);
  void take(const Receipt& receipt, const Marks& marks);
  void take_report(StatusReply&& reply);
  void take(ReplyTree::Taken reply);
  bool put_slice(std::size_t total_bytes, ByteView slice);
  void put_response(Pending& pending);
  void flush();
  bool tell_to_go_on();
  bool waits() const;
  void bound(Pending& pending, ReplyTree::Taken& reply) const;

  const HttpOptions& options_;
  Bytes& out_;
  wire::StreamBuffer buffer_;
  HttpParser parser_;
  Replies replies_{*this};
  std::deque<Pending> pending_;
  std::size_t request_bytes_ = 0;  // that the exchanges of pending_ keep of their requests
  EarlyLogin early_;
  Bytes keyspace_ = "main";       // of the connection, as the node has it
  std::optional<Login> login_;    // the same; nothing: as it began
  bool is_outdated_ = false;      // those two may no longer hold
  bool password_proven_ = false;  // login_ is `default`, which was found to need its password
  bool positioned_ = false;  // the connection may have a session's position, of an earlier request
  Words words_;              // what args_ views; the node may look at them when it has answered
  std::vector<ByteView> args_;
  Error no_error_;
  bool ended_ = false;  // no request is taken any more
};

}  // namespace kvorum::front
