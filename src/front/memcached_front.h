// Clients of memcached, by its text protocol, over the node's keyspace `main`. A value is the very
// bytes that Redis clients see; flags are its tag (model/command.h).
//
// append, prepend, incr and decr are a read and a compare-and-set, again while another writer comes
// in between; so they are as atomic as memcached's. The first read is local, because the
// compare-and-set verifies it. The number of gets and cas is the row's version.
// With conflict=merge, incr and decr are a read and an INCRBY or DECRBY instead.
// docs/reference/protocols.md has what differs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "front/front.h"
#include "front/memcached_parser.h"
#include "front/scalar_replies.h"

namespace kvorum::front {

struct MemcachedOptions {
  MemcachedLimits limits;
  std::size_t request_bytes = std::size_t{64} << 20;  // of one request to the node
  std::string version;                                // of the server
  std::function<std::int64_t()> unix_time_s = [] { return std::int64_t{0}; };
};

class MemcachedFront final : public Front {
 public:
  // Answers that wait for earlier ones.
  static constexpr std::size_t kMaxOwed = 16384;
  // Reads and compares of one append, prepend, incr or decr, before it gives up.
  static constexpr int kMaxTries = 100;

  MemcachedFront(MemcachedOptions options, Bytes& out);

  void feed(ByteView bytes) override { parser_.feed(bytes); }
  void keep() override { parser_.keep(); }
  Status next() override;
  std::span<const ByteView> args() const override { return args_; }
  bool continues_read() const override {
    const auto verb = parser_.request().verb;
    return keys_left_ && (verb == MemcachedVerb::kGet || verb == MemcachedVerb::kGets);
  }
  const Error& error() const override { return no_error_; }
  ReplyWriter& writer() override { return replies_; }
  std::uint64_t replies() const override { return replies_.replies(); }
  bool finished() const override { return ending_ && owed_.empty(); }
  bool within_request() const override { return parser_.within_request(); }
  bool refuse_above(std::size_t bytes, const Error& error) override {
    return parser_.refuse_above(bytes, "SERVER_ERROR " + to_string(error));
  }
  Memory memory() const override;
  std::size_t needed_bytes() const override { return parser_.needed_bytes(); }
  bool refuse_incomplete(const Error& error) override {
    parser_.refuse_incomplete("SERVER_ERROR " + to_string(error));
    return true;
  }
  Duration patience() const override;
  void expire() override;
  void reject_pipeline(const Error& error) override;

 private:
  using Reply = ScalarReplies::Reply;

  // What the client is owed, in order: for a reply of the node, or written already.
  struct Owed {
    enum class Kind : std::uint8_t {
      kText,
      kGet,
      kBeforeGet,
      kFlags,     // the read before a kExpiring
      kExpiring,  // the GETEX of a gat whose lifetime is over
      kStore,
      kDelete,
      kTouch,
      kFlush,
      kStats,
      kChange
    };
    Kind kind;
    bool silent;
    bool last = false;    // of a get's keys
    bool unique = false;  // gets
    Bytes text;           // kText: the answer. kGet: the key
  };

  // An append, prepend, incr, decr or cas under way; nothing behind it begins before it is
  // answered.
  struct Change {
    enum class Stage : std::uint8_t {
      kProbe,
      kProbing,
      kGuess,
      kGuessing,
      kRead,
      kReading,
      kSwap,
      kSwapping,
      kAdd,
      kAdding,
      kLook,
      kLooking
    };
    MemcachedVerb verb;
    bool silent;
    Bytes key;
    Bytes data;
    std::uint64_t delta;  // or cas's version
    std::int64_t lifetime_s;
    Bytes flags;  // cas
    Stage stage;
    int tries;
    Bytes old;
    Bytes fresh;
  };

  Status begin();
  Status ask(std::initializer_list<ByteView> args, Owed owed);
  Status answer(ByteView line, bool silent = false);
  Status ask_key();
  Status change();
  Status store();
  Status flush_all();
  Status go_on_changing();
  Change::Stage first_read() const;
  void add_flags(ByteView flags);
  void add_lifetime(std::int64_t seconds, ByteView for_ever);

  void on_reply(const Reply& reply);
  void put_value(const Owed& owed, const Reply& reply, std::size_t offset, ByteView slice);
  void on_value(const Owed& owed, const Reply& reply);
  Bytes line_for(const Owed& owed, const Reply& reply) const;
  void on_change(const Reply& reply);
  void on_cas(const Reply& reply);
  // Returns the answer if the value cannot be changed.
  std::optional<ByteView> change_value(ByteView value);
  void choose_increment(ByteView value);
  // Whether the current change is an incr or decr in a keyspace with conflict=merge.
  bool adds() const;
  void end_change(ByteView line);

  MemcachedOptions options_;
  Bytes& out_;
  MemcachedParser parser_;
  ScalarReplies replies_;
  Error no_error_;
  std::vector<ByteView> args_;
  std::string lifetime_;                        // of the last request
  std::string version_;                         // of it
  std::size_t next_key_ = 0;                    // of the parsed get's
  bool keys_left_ = false;                      // it is to be asked for
  bool touched_ = false;                        // by gat, which asks twice
  bool deletes_ = false;                        // that gat, for its current key
  bool get_failed_ = false;                     // its answer has ended with an error
  Reply flags_{ScalarReplies::Kind::kNil, {}};  // the tag and version from the last kFlags
  std::optional<Change> change_;
  std::optional<bool> merges_;  // whether `main` has conflict=merge; the first change asks
  std::deque<Owed> owed_;
  bool ending_ = false;
};

}  // namespace kvorum::front
