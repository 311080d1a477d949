// Recently denied commands and failed logins, for ACL LOG.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "model/reply.h"

namespace kvorum::node {

class DenialLog {
 public:
  struct Entry {
    ByteView reason;   // "auth", "command", "key" or "channel"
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

}  // namespace kvorum::node
