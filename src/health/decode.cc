#include "health/decode.h"

#include "base/words.h"
#include "health/field_decoder.h"

namespace kvorum::status {
namespace {

template <class T>
T decode_status_line(ByteView line) {
  return decode_fields<T>(line, ':', ' ');
}

}  // namespace

NodeStatus decode_status(ByteView text) {
  NodeStatus status;
  status.node = decode_status_line<Node>(take_until(text, '\n'));
  while (!text.empty()) {
    const auto line = take_until(text, '\n');
    auto rest = line;
    const auto kind = take_until(rest, ':');
    if (kind == "partition") {
      status.partitions.push_back(decode_status_line<Partition>(line));
    } else if (kind == "leaderless") {
      status.leaderless = decode_status_line<Leaderless>(rest);
    } else if (kind == "peer") {
      status.peers.push_back(decode_status_line<Peer>(line));
    } else if (kind == "member") {
      status.members.push_back(decode_status_line<Member>(line));
    } else if (kind == "rebalancing") {
      status.rebalancing.push_back(decode_status_line<Rebalancing>(line));
    } else if (kind == "note") {
      take_until(rest, ' ');
      status.notes.emplace_back(rest);
    }
  }
  return status;
}

Readiness decode_readiness(ByteView text) { return decode_status_line<Readiness>(text); }

RemoteInfo decode_info(ByteView text) { return decode_fields<RemoteInfo>(text, ':', '\n'); }

NodeSummary decode_summary(ByteView text) {
  auto summary = decode_fields<NodeSummary>(take_until(text, '\n'), '=', ',');
  while (!text.empty()) {
    auto line = take_until(text, '\n');
    const auto name = take_until(line, ':');
    if (name.starts_with(kLinkRecord)) {
      summary.links.push_back(decode_fields<Link>(line, '=', ','));
    } else if (name.starts_with(kFaultRecord)) {
      summary.faults.push_back(decode_fields<Fault>(line, '=', ','));
    }
  }
  return summary;
}

}  // namespace kvorum::status
