// What the node remembers of requests that it refused for want of rights, and of failed logins: for
// ACL LOG.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "base/time.h"
#include "model/reply.h"

namespace kvorum::node {

inline constexpr std::size_t kShownWord =
    128;  // bytes of a client's word that logs and errors have

inline constexpr ByteView kRedacted = "(redacted)";  // recorded in place of a password

class DenialLog {
 public:
  struct Entry {
    ByteView reason;   // "auth", "command" or "key"
    ByteView context;  // "toplevel", "multi" (until EXEC) or "lua"
    std::string object;
    std::string user;
    std::string client;  // as CLIENT INFO tells it
    std::uint64_t count = 1;
    Instant since;
    Instant last;
  };

  // One that repeats a late one is counted there.
  void add(Entry entry);
  void clear() { entries_.clear(); }
  // The newest ones, so many at most.
  void tell(std::size_t most, Instant now, ReplyWriter& reply) const;

 private:
  std::deque<Entry> entries_;  // the newest first
};

// The host of host:port.
constexpr ByteView host_of(ByteView address) { return address.substr(0, address.rfind(':')); }

// What a user's connections take of this node, or an address'.
struct Usage {
  std::size_t connections = 0;
  std::size_t unread = 0;  // bytes of replies, when somebody looked last
  Instant second;          // that is counted, and its commands
  std::uint64_t commands = 0;
};

// Who guesses passwords waits longer and longer, for each user and each address by itself.
class Guesses {
 public:
  static constexpr Duration kLongest = 3s;

  // How long the next login as this user from there has to wait.
  Duration wait(ByteView user, ByteView address, Instant now) const;
  void failed(ByteView user, ByteView address, Instant now);

 private:
  static constexpr std::size_t kMostKept = 10'000;
  static constexpr Duration kForgotten = 60s;  // after the last one
  static constexpr int kFree = 3;              // people mistype
  static constexpr Duration kFirstWait = 100ms;

  struct Count {
    int failures = 0;
    Instant last;
  };
  static std::string key_of(ByteView user, ByteView address);

  std::map<std::string, Count> counts_;
};

}  // namespace kvorum::node
