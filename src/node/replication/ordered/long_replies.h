// Replies of evaluated commands that are too long for the log. The leader sends each to the node
// that was asked, which keeps it until it applies the command's entry.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/cluster/peer_command.h"
#include "node/base/resources/memory_plan.h"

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

  struct Message {
    static constexpr PeerOp kOp = PeerOp::kLongReply;
    Name name;
    ByteView recorded;

    static void each_field(auto& self, auto& field) {
      field.command_header();
      field.arguments([&] { field(self.name.index, self.name.term, self.name.seq); },
                      self.recorded);
    }
  };

  void add(const Name& name, Bytes recorded);
  void on_message(const Message& message);
  std::optional<Bytes> take(const Name& name);
  // Drops the replies that no command will take any more.
  void on_applied(Index index);

 private:
  std::map<Name, Bytes> replies_;
  SharedTotal::Part held_;
  const std::size_t limit_;
};

}  // namespace kvorum::node
