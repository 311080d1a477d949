#include "node/backup/leaderless_copy.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "model/partitions.h"
#include "node/backup/messages.h"
#include "node/cluster/forming.h"

namespace kvorum::node {

LeaderlessCopy::LeaderlessCopy(const Deps& deps, const KeyspaceTable& keyspaces, ConnId conn)
    : deps_(deps), conn_(conn) {
  for (const auto& keyspace : keyspaces.keyspaces) {
    if (keyspace.leaderless()) {
      const auto partitions = partitions_of(keyspace);
      remaining_.insert(remaining_.end(), partitions.begin(), partitions.end());
    }
  }
}

Result<std::optional<LeaderlessCopy::Page>> LeaderlessCopy::next_page() {
  const auto partition = remaining_.front();
  const auto* const keyspace = deps_.cluster.metadata.keyspace_of(partition);
  if (keyspace == nullptr) {
    return fail(ErrorCode::kRefused, "a leaderless keyspace was dropped during the backup");
  }
  if (!std::exchange(asked_, true)) {
    ask_replicas(*keyspace);
  }
  if (!read_own_replica(*keyspace) || !deps_.cluster.queries.settled(conn_)) {
    return std::nullopt;
  }
  asked_ = has_waited_ = false;
  return take_answers(*keyspace)
      .and_then([&] {
        return merge_pages(std::exchange(pages_, {}), keyspace->conflict,
                           deps_.cluster.clock.now().wall);
      })
      .map([&](MergedPage merged) {
        first_hash_ = merged.next_hash.value_or(0);
        if (!merged.next_hash) {
          remaining_.pop_front();
        }
        return std::optional(Page{partition, std::move(merged)});
      });
}

void LeaderlessCopy::ask_replicas(const Keyspace& keyspace) {
  CHECK(pages_.empty() && !reads_own_, "the previous page is not merged yet");
  const auto& membership = deps_.cluster.membership;
  const auto self = deps_.runtime.self();
  const BackupMessage message{BackupMessage::Type::kReadPage, {remaining_.front()}, first_hash_};
  for (const auto node : keyspace.replicas(message.partitions.front(), membership.founders())) {
    if (node == self) {
      reads_own_ = true;
    } else if (silent_.contains(node) || !membership.is_up(node)) {
      note_missing(keyspace, node, "it could not be reached");
    } else {
      deps_.cluster.queries.ask(conn_, message.to_query(self, node));
    }
  }
}

bool LeaderlessCopy::read_own_replica(const Keyspace& keyspace) {
  if (!reads_own_) {
    return true;
  }
  auto page =
      deps_.pages.read(remaining_.front(), first_hash_, conn_, std::exchange(has_waited_, true));
  reads_own_ = page && !*page;
  if (!page) {
    note_missing(keyspace, deps_.runtime.self(), page.error().detail);
  } else if (*page) {
    add_page(keyspace, deps_.runtime.self(), std::move(**page));
  }
  return !reads_own_;
}

Result<void> LeaderlessCopy::take_answers(const Keyspace& keyspace) {
  for (const auto& [query, answer] : deps_.cluster.queries.take(conn_)) {
    const auto refused = answer ? answer->refused : ErrorCode::kTimeout;
    if (auto page = answer && !refused ? ReplicaPage::decode(answer->reply) : std::nullopt) {
      add_page(keyspace, query.to, std::move(*page));
    } else if (refused == ErrorCode::kTimeout) {
      silent_.insert(query.to);
      note_missing(keyspace, query.to, "it could not be reached");
    } else {
      note_missing(keyspace, query.to,
                   answer && refused ? answer->reply : "its answer was malformed");
    }
  }
  if (pages_.empty()) {
    const auto replicas =
        keyspace.replicas(remaining_.front(), deps_.cluster.membership.founders());
    // The replicas may have changed since they were asked.
    const auto reason = missing_.find({keyspace.name, replicas.front()});
    return fail(ErrorCode::kNoQuorum,
                "no replica of a partition of keyspace '{}' could be read from {}: {}",
                keyspace.name, name_nodes(replicas),
                reason != missing_.end() ? reason->second : "the partition has just moved");
  }
  return {};
}

void LeaderlessCopy::add_page(const Keyspace& keyspace, NodeId node, ReplicaPage page) {
  if (page.refilling) {
    note_missing(keyspace, node, "it was still refilling after a restart");
  }
  pages_.push_back(std::move(page));
}

void LeaderlessCopy::note_missing(const Keyspace& keyspace, NodeId node, ByteView reason) {
  missing_.try_emplace({keyspace.name, node}, reason);
}

std::vector<std::string> LeaderlessCopy::warnings() const {
  std::vector<std::string> texts;
  for (const auto& [replica, reason] : missing_) {
    texts.push_back(fmt::format("keyspace '{}' may lack writes that only node {} had: {}",
                                replica.first, replica.second.value(), reason));
  }
  return texts;
}

}  // namespace kvorum::node
