// Replies of evaluated commands that are too long for the log. The leader sends each to the node
// that was asked, which keeps it until it applies the command's entry.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/query.h"
#include "node/resources/memory_plan.h"

namespace kvorum::node {

class LongReplies {
 public:
  // While `total` is at the limit, the partitions that hold the most drop further replies. Their
  // clients get -UNKNOWN.
  LongReplies(SharedTotal& total, std::size_t limit) : held_(total), limit_(limit) {}

  // An evaluated entry holds the commands of one node.
  struct Name {
    Index index;
    Term term;
    std::uint64_t seq = 0;
    friend auto operator<=>(const Name&, const Name&) = default;
  };

  static Bytes message(const Name& name, ByteView recorded);
  static bool is_message(const Query& query);

  void add(const Name& name, Bytes recorded);
  void on_message(const Query& query);
  std::optional<Bytes> take(const Name& name);
  // Drops the replies that no command will take any more.
  void on_applied(Index index);

 private:
  std::map<Name, Bytes> replies_;
  SharedTotal::Part held_;
  const std::size_t limit_;
};

}  // namespace kvorum::node
