#include "sim/loads/cluster/cluster_request.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/checksum.h"
#include "model/keyspaces/keyspace.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

// Two or three large replies fill the lanes of a connection.
constexpr std::size_t kConstantBytes = 4096;
constexpr std::uint64_t kMinConstantCopies = 16;

std::string constant_of(std::string list) {
  list.resize(kConstantBytes, '.');
  return list;
}

}  // namespace

std::vector<std::string> cluster_list_keys(std::uint32_t partitions) {
  std::vector<std::string> keys;
  for (int tag = 0; keys.size() < partitions; ++tag) {
    auto key = fmt::format("{{list{}}}", tag);
    if (partition_at(PartitionId(0), partitions, slot_of(key)).value() == keys.size()) {
      keys.push_back(std::move(key));
    }
  }
  return keys;
}

void ClusterRequest::generate(Prng& random, const std::string& other_list) {
  const auto string_key = list + "string";
  Caller::Args last{"RPUSH", list, id};
  switch (kind) {
    case Kind::kPush:
    case Kind::kOnce:
      break;
    case Kind::kScript:
      last = {"EVAL", "return {redis.call('RPUSH', KEYS[1], ARGV[1]), ARGV[1]}", "1", list, id};
      break;
    case Kind::kKeylessScript:
      last = {"EVAL", "return {redis.call('RPUSH', ARGV[1], ARGV[2]), ARGV[2]}", "0", list, id};
      break;
    case Kind::kWatchedTransaction:
      commands.push_back({"WATCH", string_key});
      [[fallthrough]];
    case Kind::kTransaction:
      commands.insert(commands.end(), {{"MULTI"}, last, {"ECHO", id}});
      last = {"EXEC"};
      break;
    case Kind::kLength:
      // A sequential read waits for all lanes.
      level = random.chance(1, 16) ? "sequential" : random.chance(1, 3) ? "prefix" : "linearizable";
      last = level == "linearizable" ? Caller::Args{"LLEN", list}
                                     : Caller::Args{"KV.AT", level, "LLEN", list};
      break;
    case Kind::kLargeRead:
      last = {"MGET"};
      last.resize(1 + kMinConstantCopies + random.below(2 * kMinConstantCopies), string_key);
      break;
    case Kind::kSetString:
      last = {"SET", string_key, constant_of(list)};
      break;
    case Kind::kEcho:
      last = {"ECHO", id};
      break;
    case Kind::kCrossSlot:
      last = {"RPOPLPUSH", list, other_list};
      break;
  }
  if ((kind == Kind::kPush || kind == Kind::kLength) && random.chance(1, 8)) {
    last.insert(last.begin(), "KV.RECEIPT");
  }
  commands.push_back(std::move(last));
}

const wire::Reply& ClusterRequest::result() const {
  const auto& last = replies.back();
  if (has_code(last, ErrorCode::kExecAbort)) {
    return *std::ranges::find_if(replies, &wire::Reply::is_error);
  }
  return commands.back().front() == "KV.RECEIPT" && last.elements.size() == 2 ? last.elements[0]
                                                                              : last;
}

bool ClusterRequest::replies_fit() const {
  const auto& reply = result();
  if (reply.is_error()) {
    return is_unavailable(reply) || has_code(reply, ErrorCode::kClusterDown) ||
           has_code(reply, ErrorCode::kStale) ||
           (has_code(reply, ErrorCode::kExecAbort) && commands.size() > 1) ||
           (kind != Kind::kEcho &&
            has_code(reply, kind == Kind::kCrossSlot ? ErrorCode::kCrossSlot : ErrorCode::kMoved));
  }
  const bool has_id = reply.elements.size() == 2 && reply.elements[1].text == id;
  switch (kind) {
    case Kind::kPush:
    case Kind::kOnce:
    case Kind::kLength:
      return reply.type == wire::Reply::Type::kInteger &&
             (commands.back().front() == "KV.RECEIPT") == !replies.back().elements.empty();
    case Kind::kScript:
    case Kind::kKeylessScript:
      return has_id;
    case Kind::kTransaction:
      return has_id && replies[0].text == "OK" && replies[1].text == "QUEUED";
    case Kind::kWatchedTransaction:
      return has_id || reply.is_nil();
    case Kind::kLargeRead:
      return reply.elements.size() + 1 == commands.back().size() &&
             std::ranges::all_of(reply.elements, [constant = constant_of(list)](const auto& value) {
               return value.is_nil() || value.text == constant;
             });
    case Kind::kSetString:
      return reply.text == "OK";
    case Kind::kEcho:
      return reply.text == id;
    case Kind::kCrossSlot:
      break;
  }
  return false;
}

std::uint64_t ClusterRequest::length() const {
  const auto& reply = result();
  return static_cast<std::uint64_t>((reply.elements.empty() ? reply : reply.elements[0]).integer);
}

}  // namespace kvorum::sim
