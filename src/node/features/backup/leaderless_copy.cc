#include "node/features/backup/leaderless_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/provided_level.h"
#include "node/base/cluster/forming.h"
#include "node/base/version.h"
#include "node/features/backup/source.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxAskedRanges = 512;
// Requests that are late by less than this are made up for.
constexpr Duration kPageBurst = 2ms;
// `kvorum export` gives up after 60 s of silence.
constexpr Duration kKeepaliveInterval = 20s;
// A page that has not begun to arrive by then may be lost, while others keep the link busy.
constexpr Duration kMaxWaitForBusyLink = 50s;
// A link that has broken is connected again by then, if its node is up.
constexpr Duration kReconnectWait = 1s;

// The fewest replicas that have a write which was acknowledged under the keyspace's policies.
std::size_t fewest_acknowledging_replicas(Keyspace keyspace) {
  const auto transition = std::exchange(keyspace.transition, std::nullopt);
  const auto replicas_of = [](const Result<Level>& met) -> std::size_t {
    return met && !met->sloppy ? met->w : 1;  // nodes without a replica count in a sloppy quorum
  };
  auto fewest = replicas_of(provided_by_default(keyspace));
  for (const auto& policy : keyspace.prefixes.all()) {
    if (!names_one_count(policy.level) || policy.level.w != 0) {
      fewest = std::min(fewest, replicas_of(provided_leaderless(keyspace, policy.level)));
    }
  }
  return transition ? std::min<std::size_t>(fewest, transition->least_w) : fewest;
}

}  // namespace

LeaderlessCopy::LeaderlessCopy(const Deps& deps, const KeyspaceTable& keyspaces, ConnId conn,
                               std::set<std::string> probed)
    : deps_(deps), conn_(conn), probed_(std::move(probed)) {
  for (const auto& keyspace : keyspaces.keyspaces) {
    if (keyspace.leaderless() && !keyspace.use.is_unused()) {
      for (const auto id : partitions_of(keyspace)) {
        plan_.add({id});
      }
    }
  }
}

Result<std::optional<LeaderlessCopy::Page>> LeaderlessCopy::next_page() {
  const auto* const keyspace =
      !asked_.empty() || ask_next()
          ? deps_.cluster.metadata.keyspace_of(asked_.front().range.partition)
          : nullptr;
  if (keyspace == nullptr) {
    return fail(ErrorCode::kRefused, "a leaderless keyspace was dropped during the backup");
  }
  const auto now = deps_.runtime.now().mono;
  waits_since_ = waits_since_.value_or(now);
  deadline_ = deadline_.value_or(now + deps_.runtime.options().request_timeout);
  keepalive_at_ = keepalive_at_.value_or(now + kKeepaliveInterval);
  needs_wake_ = !is_settled();
  if (needs_wake_ && is_keepalive_due()) {
    needs_wake_ = false;
    keepalive_at_.reset();
    return Page{asked_.front().range.partition, {}};
  }
  if (!read_own_replica(*keyspace) || needs_wake_) {
    return std::nullopt;
  }
  deadline_.reset();
  waits_since_.reset();
  has_waited_ = false;
  const bool fits = take_answers(*keyspace, asked_.front());
  if (fits && !asked_.front().unasked.empty()) {
    ask_replicas(asked_.front());
    deps_.runtime.wake(conn_);
    return std::nullopt;
  }
  auto asked = std::move(asked_.front());
  asked_.pop_front();
  share_.set(share_.bytes() - asked.expected_bytes);
  if (!fits) {
    pages_.clear();
    asked.range.is_large = true;
    plan_.add(asked.range);
    deps_.runtime.wake(conn_);
    return std::nullopt;
  }
  keepalive_at_.reset();
  return merge(*keyspace, asked.range).transform([](Page page) {
    return std::optional(std::move(page));
  });
}

void LeaderlessCopy::drain() {
  pause_.cancel();
  for (auto& asked : asked_) {
    ask_replicas(asked);
  }
  while (!asked_.empty() && ask_next()) {
  }
  if (needs_wake_ && (is_settled() || is_keepalive_due())) {
    needs_wake_ = false;
    deps_.runtime.wake(conn_);
  }
}

void LeaderlessCopy::on_transfer(NodeId peer, Instant since) {
  const auto is_open = [&](const auto& query) {
    return query.first == peer && !deps_.cluster.queries.is_answered(owner_, query.second);
  };
  if (deadline_ && since <= *waits_since_ + kMaxWaitForBusyLink && !silent_.contains(peer) &&
      std::ranges::any_of(asked_.front().queries, is_open)) {
    deadline_ = deps_.runtime.now().mono + deps_.runtime.options().request_timeout;
  }
}

bool LeaderlessCopy::ask_next() {
  const auto* const keyspace =
      plan_.empty() ? nullptr : deps_.cluster.metadata.keyspace_of(plan_.front().partition);
  if (keyspace == nullptr) {
    return false;
  }
  const auto partition = plan_.front().partition;
  const auto& windows = deps_.runtime.windows();
  std::size_t window = 0;
  std::size_t peers = 0;
  const auto replicas = keyspace->replicas(partition, deps_.cluster.membership.founders());
  for (const auto node : replicas) {
    window = std::max(window, windows.bytes(node));
    peers += node != deps_.runtime.self() ? 1 : 0;
  }
  const bool reads_ahead =
      window > 0 && !plan_.front().is_large && !KVORUM_MUTANT(kOnePageInFlight);
  const auto now = deps_.runtime.now().mono;
  if (!asked_.empty()) {
    if (!reads_ahead || asked_.size() >= kMaxAskedRanges ||
        share_.bytes() >= std::min(peers * window, windows.limit() / 2)) {
      return false;
    }
    if (now < ask_at_) {
      pause_.set(ask_at_);
      return false;
    }
  }
  // The replicas answer at once, so the requests keep the pace of a busy node.
  const auto bytes =
      std::min(plan_.expected_bytes(partition).value_or(SIZE_MAX), kReplicaPageBytes);
  const auto paced_bytes = plan_.expected_bytes(partition) ? bytes : Pacer::kSmallChunkBytes;
  ask_at_ = std::clamp(ask_at_, now - kPageBurst, now) +
            Pacer::kPause * static_cast<std::int64_t>(paced_bytes) /
                static_cast<std::int64_t>(Pacer::kSmallChunkBytes);
  share_.set(share_.bytes() + peers * bytes);
  const auto range = plan_.take(reads_ahead);
  const auto last_hash = window == 0 ? plan_.page_limit(range) : range.last_hash;
  asked_.push_back({range, last_hash, peers * bytes});
  auto& asked = asked_.back();
  asked.unasked.assign(replicas.begin(), replicas.end());
  asked.reads_own = std::erase(asked.unasked, deps_.runtime.self()) > 0;
  ask_replicas(asked);
  return true;
}

void LeaderlessCopy::ask_replicas(AskedRange& asked) {
  const auto& range = asked.range;
  const PageRequest request{range.partition, range.first_hash, asked.last_hash,
                            &asked != &asked_.front()};
  std::erase_if(asked.unasked, [&](NodeId node) {
    if (silent_.contains(node) || !deps_.cluster.membership.is_up(node)) {
      return false;
    }
    auto query = make_query(deps_.runtime.self(), node, request, {request.partition});
    asked.queries.emplace_back(node, deps_.cluster.queries.ask(owner_, std::move(query)));
    return true;
  });
}

// Its open queries for later ranges may be lost too, and each would cost another timeout.
void LeaderlessCopy::ask_again(NodeId node) {
  asked_.front().unasked.push_back(node);
  for (auto& asked : asked_) {
    const auto query =
        std::ranges::find_if(asked.queries, [node](const auto& one) { return one.first == node; });
    if (query != asked.queries.end() && !deps_.cluster.queries.is_answered(owner_, query->second)) {
      deps_.cluster.queries.take(owner_, query->second);
      asked.queries.erase(query);
      asked.unasked.push_back(node);
    }
  }
}

bool LeaderlessCopy::is_gone(NodeId node) const {
  const auto& health = deps_.cluster.peer_health;
  return silent_.contains(node) ||
         (!health.is_reachable(node) && health.silent_for(node) > kReconnectWait);
}

bool LeaderlessCopy::is_settled() const {
  const auto& asked = asked_.front();
  const auto is_closed = [this](const auto& query) {
    return silent_.contains(query.first) || deps_.cluster.queries.is_answered(owner_, query.second);
  };
  return deps_.runtime.now().mono >= deadline_.value_or(Instant::max()) ||
         (std::ranges::all_of(asked.queries, is_closed) &&
          std::ranges::all_of(asked.unasked, [this](NodeId node) { return is_gone(node); }));
}

bool LeaderlessCopy::is_keepalive_due() const {
  return deps_.runtime.now().mono >= keepalive_at_.value_or(Instant::max());
}

bool LeaderlessCopy::read_own_replica(const Keyspace& keyspace) {
  auto& asked = asked_.front();
  if (!asked.reads_own) {
    return true;
  }
  const auto& range = asked.range;
  auto page = deps_.pages.read({range.partition, range.first_hash, asked.last_hash}, conn_,
                               std::exchange(has_waited_, true));
  asked.reads_own = page && !*page;
  if (!page) {
    note_missing(keyspace, deps_.runtime.self(), page.error().detail);
  } else if (*page) {
    add_page(keyspace, deps_.runtime.self(), std::move(**page));
  }
  return !asked.reads_own;
}

bool LeaderlessCopy::take_answers(const Keyspace& keyspace, AskedRange& asked) {
  for (const auto node : std::exchange(asked.unasked, {})) {
    note_missing(keyspace, node, "it could not be reached");
  }
  ++asked.attempts;
  bool fits = true;
  for (const auto& [node, id] : std::exchange(asked.queries, {})) {
    const auto answer = deps_.cluster.queries.take(owner_, id).answer;
    const auto refused = answer ? answer->refused : ErrorCode::kTimeout;
    const bool is_lost = refused == ErrorCode::kTimeout ||
                         (refused == ErrorCode::kNoQuorum && answer->reply == "down");
    if (auto page = answer && !refused ? ReplicaPage::decode(answer->reply) : std::nullopt) {
      add_page(keyspace, node, std::move(*page));
    } else if (refused == ErrorCode::kBusy && !asked.range.is_large) {
      fits = false;
    } else if (is_lost && !is_gone(node) && asked.attempts < BackupSource::kMaxReadAttempts) {
      ask_again(node);
    } else if (is_lost) {
      silent_.insert(node);
      note_missing(keyspace, node, "it could not be reached");
    } else {
      if (refused == ErrorCode::kTooLong) {
        with_keys_.insert(keyspace.name);
      }
      note_missing(keyspace, node, answer && refused ? answer->reply : "its answer was malformed");
    }
  }
  return fits;
}

Result<LeaderlessCopy::Page> LeaderlessCopy::merge(const Keyspace& keyspace,
                                                   const PagePlan::Range& range) {
  const auto pages = std::exchange(pages_, {});
  const bool is_probed = probed_.contains(keyspace.name);
  if (is_probed && (pages.empty() || may_have_keys(keyspace.name))) {
    with_keys_.insert(keyspace.name);
    return Page{range.partition, {}};  // the rest of the range stays unread
  }
  const auto replicas = keyspace.replicas(range.partition, deps_.cluster.membership.founders());
  if (pages.empty()) {
    // The replicas may have changed since they were asked.
    const auto reason = missing_.find({keyspace.name, replicas.front()});
    return fail(ErrorCode::kNoQuorum,
                "no replica of a partition of keyspace '{}' could be read from {}: {}",
                keyspace.name, name_nodes(replicas),
                reason != missing_.end() ? reason->second : "the partition has just moved");
  }
  std::size_t longest = 0;
  std::size_t complete = 0;
  for (const auto& page : pages) {
    longest = std::max(longest, page.records.size());
    complete += page.refilling ? 0 : 1;
  }
  if (!is_probed && complete + fewest_acknowledging_replicas(keyspace) <= replicas.size()) {
    without_quorum_.insert(keyspace.name);
  }
  return merge_pages(pages, keyspace.conflict, deps_.cluster.clock.now().wall)
      .transform([&](MergedPage merged) {
        plan_.on_page(range, merged.next_hash, longest);
        if (merged.keys > 0) {
          with_keys_.insert(keyspace.name);
        }
        return Page{range.partition, is_probed ? MergedPage() : std::move(merged)};
      });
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
    if (!without_quorum_.contains(replica.first)) {
      continue;
    }
    texts.push_back(fmt::format("keyspace '{}' may lack writes that only node {} had: {}",
                                replica.first, replica.second.value(), reason));
  }
  return texts;
}

}  // namespace kvorum::node
