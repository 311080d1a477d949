#include "app/status/legacy_facts.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/status/decode.h"
#include "model/status/field_decoder.h"

namespace kvorum::app {
namespace {

// The notes of KV.STATUS that the assessment reports in its own words.
constexpr ByteView kAssessedNotes[] = {"cannot vote", "has stalled", "down or unreachable",
                                       "the repair of partition", "are unavailable"};

struct LegacyInfo {
  std::string cluster_id;
  std::int64_t server_time_usec = 0;
  std::int64_t last_backup_time = 0;
  std::uint64_t used_memory_logical = 0;
  std::uint64_t maxmemory = 0;
  std::string maxmemory_policy;

  static void each_field(auto& self, const auto& field) {
    field("cluster_id", self.cluster_id);
    field("server_time_usec", self.server_time_usec);
    field("last_backup_time", self.last_backup_time);
    field("used_memory_logical", self.used_memory_logical);
    field("maxmemory", self.maxmemory);
    field("maxmemory_policy", self.maxmemory_policy);
  }
};

struct LegacyNode {
  std::uint32_t id = 0;
  bool reporting = false;
  status::NodeSummary summary;

  static void each_field(auto& self, const auto& field) {
    field("id", self.id);
    field("reporting", self.reporting);
    status::NodeSummary::each_field(self.summary, field);
  }
};

struct LegacyKeyspace {
  std::string name;
  std::string core;
  std::uint64_t first_partition = 0;
  std::uint16_t partitions = 0;
  std::size_t n = 0;
  std::size_t w = 0;
  std::size_t r = 0;
  std::size_t replicas = 0;

  static void each_field(auto& self, const auto& field) {
    field("name", self.name);
    field("core", self.core);
    field("first_partition", self.first_partition);
    field("partitions", self.partitions);
    field("n", self.n);
    field("w", self.w);
    field("r", self.r);
    field("replicas", self.replicas);
  }
};

struct LegacyPlacement {
  std::uint64_t partition = 0;
  std::uint32_t leader = 0;
  std::string resident;
  std::string leaving;
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;

  static void each_field(auto& self, const auto& field) {
    field("partition", self.partition);
    field("leader", self.leader);
    field("resident", self.resident);
    field("leaving", self.leaving);
    field("keys", self.keys);
    field("bytes", self.bytes);
  }

  // A replica that leaves keeps its vote until the move ends.
  status::NodeIds voters() const {
    status::NodeIds nodes;
    for (ByteView list : {ByteView(resident), ByteView(leaving)}) {
      while (const auto id = parse_number<NodeId::rep>(take_until(list, '+'))) {
        nodes.emplace_back(*id);
      }
    }
    return nodes;
  }
};

class LegacyReader {
 public:
  LegacyReader(const MemberTable& table, ByteView info, ByteView node_status)
      : table_(table),
        status_(status::decode_status(node_status)),
        info_(status::decode_fields<LegacyInfo>(info, ':', '\n')),
        nodes_(status::decode_records<LegacyNode>(info, status::kNodeRecord)),
        links_(status::decode_records<status::Link>(info, status::kLinkRecord)),
        keyspaces_(status::decode_records<LegacyKeyspace>(info, status::kKeyspaceRecord)),
        placements_(status::decode_records<LegacyPlacement>(info, status::kPlacementRecord)) {}

  bool has_topology() const { return !nodes_.empty(); }

  status::HealthFacts read() {
    status::HealthFacts facts;
    facts.cluster = info_.cluster_id;
    facts.self = table_.node;
    facts.time_ms = info_.server_time_usec / 1000;
    facts.cluster_version = status_.node.cluster_version;
    if (info_.last_backup_time > 0 && info_.last_backup_time < INT64_MAX / 1000) {
      facts.last_backup_ms = info_.last_backup_time * 1000;
    }
    for (const auto& row : table_.members) {
      const auto& node = facts.nodes.emplace_back(read_node(row));
      if (row.state == MemberState::kActive || row.state == MemberState::kLeaving) {
        holders_.push_back(row.id);
      }
      // A voter that has lost its disk is listed as a learner.
      if (row.role == "voter" || node.summary.alarms.contains(status::Condition::kDiskLost)) {
        voters_.push_back(row.id);
      }
    }
    facts.metadata = unplaced(local_partition(0));
    for (const auto& keyspace : keyspaces_) {
      facts.keyspaces.push_back(keyspace.core == "leaderless" ? read_leaderless(keyspace)
                                                              : read_ordered(keyspace));
    }
    for (const auto& move : table_.moves) {
      facts.moves.push_back({move.keyspace, static_cast<std::uint64_t>(move.done),
                             static_cast<std::uint64_t>(move.total),
                             split_nodes(move.waiting_for).value_or(status::NodeIds()),
                             move.obstacle});
    }
    facts.healing = table_.healing;
    facts.notes = status_.notes;
    std::erase_if(facts.notes, [this](const std::string& note) {
      const auto is_in_note = [&note](ByteView part) { return note.find(part) != ByteView::npos; };
      return std::ranges::any_of(kAssessedNotes, is_in_note) ||
             std::ranges::any_of(table_.healing, is_in_note);
    });
    if (keyspaces_.empty()) {
      facts.not_formed = status_.notes.empty() ? "the cluster is bootstrapping" : status_.notes[0];
    }
    return facts;
  }

 private:
  const LegacyNode* report_of(NodeId id) const {
    const auto found = std::ranges::find(nodes_, id.value(), &LegacyNode::id);
    return found != nodes_.end() && found->reporting ? &*found : nullptr;
  }

  // Nodes report only once the cluster version allows it.
  bool answers(const MemberTable::Row& row) const {
    return row.up && (report_of(row.id) != nullptr || report_of(table_.node) == nullptr);
  }

  status::NodeFacts read_node(const MemberTable::Row& row) const {
    status::NodeFacts node;
    node.id = row.id;
    node.zone = row.zone;
    node.address = row.address.client_text();
    if (row.announced) {
      node.announced = to_string(*row.announced);
    }
    node.membership = row.state;
    node.is_connected = row.up;
    node.answers = answers(row);
    const auto* report = node.answers ? report_of(row.id) : nullptr;
    if (report != nullptr) {
      node.summary = report->summary;
      const auto& usage = node.summary.usage;
      node.refuses_keys = usage.memory_keys_limit && usage.memory_keys >= usage.memory_keys_limit;
    }
    for (const auto& peer : table_.members) {
      const auto is_this_link = [&](const status::Link& link) {
        return link.up && link.from == row.id.value() && link.to == peer.id.value();
      };
      const bool is_frozen = peer.up && !answers(peer);  // its links stay open
      const bool is_reported = report != nullptr && row.id != table_.node;
      if (!is_frozen && (is_reported ? std::ranges::any_of(links_, is_this_link) : peer.up)) {
        node.peers.push_back(peer.id);
      }
    }
    return node;
  }

  status::Partition local_partition(std::uint64_t id) const {
    const auto found = std::ranges::find(status_.partitions, id, &status::Partition::id);
    return found == status_.partitions.end() ? status::Partition() : *found;
  }

  status::PartitionFacts unplaced(const status::Partition& partition) const {
    return {holders_, {status::QuorumRule::majority_of(voters_)}, NodeId(partition.leader)};
  }

  status::KeyspaceFacts read_ordered(const LegacyKeyspace& keyspace) const {
    status::KeyspaceFacts result;
    result.name = keyspace.name;
    result.replicas = keyspace.replicas;
    result.limit_bytes = info_.maxmemory;
    result.is_full = info_.maxmemory != 0 && info_.used_memory_logical >= info_.maxmemory &&
                     info_.maxmemory_policy == "noeviction";
    auto& keys = result.keys.emplace();
    for (std::uint64_t i = 0; i < keyspace.partitions; ++i) {
      const auto id = keyspace.first_partition + i;
      const auto placed = std::ranges::find(placements_, id, &LegacyPlacement::partition);
      if (placed == placements_.end()) {
        const auto partition = local_partition(id);
        result.partitions.push_back(unplaced(partition));
        keys += partition.keys;
        continue;
      }
      const auto voters = placed->voters();
      result.partitions.push_back(
          {voters, {status::QuorumRule::majority_of(voters)}, NodeId(placed->leader)});
      result.is_placed = true;
      result.bytes = result.bytes.value_or(0) + placed->bytes;
      keys += placed->keys;
    }
    return result;
  }

  // The replicas of each partition are not reported, so every failed node is assumed to have one.
  status::KeyspaceFacts read_leaderless(const LegacyKeyspace& keyspace) const {
    const auto spare = holders_.size() - std::min(holders_.size(), keyspace.n);
    const status::QuorumRule quorum{
        holders_, std::min(holders_.size(), spare + std::max(keyspace.w, keyspace.r)),
        fmt::format("for w={} r={}{}", keyspace.w, keyspace.r, spare > 0 ? ", at worst" : "")};
    status::KeyspaceFacts result;
    result.name = keyspace.name;
    result.is_leaderless = true;
    result.replicas = keyspace.n;
    result.partitions.assign(keyspace.partitions, {holders_, {quorum}});
    return result;
  }

  const MemberTable& table_;
  status::NodeStatus status_;
  LegacyInfo info_;
  std::vector<LegacyNode> nodes_;
  std::vector<status::Link> links_;
  std::vector<LegacyKeyspace> keyspaces_;
  std::vector<LegacyPlacement> placements_;
  status::NodeIds holders_;  // of the keyspaces that are on every node
  status::NodeIds voters_;
};

}  // namespace

Result<status::HealthFacts> query_legacy_facts(Admin& admin) {
  const auto table = admin.members();
  const auto info = table.and_then([&](const MemberTable&) {
    return admin.call({"INFO", "server", "memory", "kvorum", "topology"});
  });
  const auto node = info.and_then([&](const wire::Reply&) { return admin.call({"KV.STATUS"}); });
  if (!node) {
    return tl::unexpected(node.error());
  }
  LegacyReader reader(*table, info->text, node->text);
  if (!reader.has_topology()) {
    return fail(ErrorCode::kGeneric,
                "this node is too old to report on the cluster; use KV.STATUS");
  }
  return reader.read();
}

}  // namespace kvorum::app
