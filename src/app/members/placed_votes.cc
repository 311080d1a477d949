#include "app/members/placed_votes.h"

#include <fmt/format.h>

#include <cstddef>
#include <map>

#include "base/parse.h"
#include "base/words.h"
#include "model/status/info.h"

namespace kvorum::app {
namespace {

// `fields` is the text of one partition, such as "leader=2,resident=2+3,arriving=4,leaving=1". A
// replica that leaves keeps its vote until the move ends.
void count_placed_voters(ByteView fields, std::map<NodeId, std::size_t>& votes) {
  while (!fields.empty()) {
    auto nodes = take_until(fields, ',');
    const auto name = take_until(nodes, '=');
    while ((name == "resident" || name == "leaving") && !nodes.empty()) {
      if (const auto id = parse_number<NodeId::rep>(take_until(nodes, '+'))) {
        ++votes[NodeId(*id)];
      }
    }
  }
}

}  // namespace

std::string describe_placed_votes(const MemberTable& table, ByteView topology) {
  std::map<NodeId, std::size_t> votes;
  std::size_t partitions = 0;
  while (!topology.empty()) {
    auto line = take_until(topology, '\n');
    if (take_until(line, ':').starts_with(status::kPlacementRecord)) {
      ++partitions;
      count_placed_voters(take_until(line, '\r'), votes);
    }
  }
  std::string text;
  for (const auto& member : table.members) {
    if (member.role != "voter" && votes.contains(member.id)) {
      text += fmt::format(
          "node {} is a learner only for unplaced data: it is a voter of {} of {} placed "
          "partition{}\n",
          member.id.value(), votes.at(member.id), partitions, partitions == 1 ? "" : "s");
    }
  }
  return text;
}

}  // namespace kvorum::app
