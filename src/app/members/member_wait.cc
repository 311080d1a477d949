#include "app/members/member_wait.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "app/common/verbs.h"
#include "base/shown_text.h"
#include "health/decode.h"
#include "node/base/cluster/forming.h"

namespace kvorum::app {
namespace {

constexpr Duration kReadyPollInterval = 200ms;
constexpr Duration kReadyCallTimeout = 2s;

// Only the member itself knows how much data it lacks. Empty if it lacks nothing, or if its client
// port cannot be reached from here.
std::string missing_at(const MemberTable::Row& member) {
  Admin node(client::Options{member.endpoints(), kReadyCallTimeout, kReadyCallTimeout});
  const auto reply = node.call({"KV.READY"});
  if (!reply) {
    return {};
  }
  const auto state = status::decode_readiness(reply->text);
  const bool lacks_data =
      state.reads == status::Condition::kNotFormed || state.reads == status::Condition::kCatchingUp;
  const auto lack = lacks_data ? state.reads : state.redundancy;
  return lack ? to_string(*lack) : "";
}

// An away member may never become ready, so it counts only if the caller has named it.
bool is_awaited(const MemberTable::Row& member, NodeId named) {
  return !member.away || member.id == named;
}

std::string unready_members(const MemberTable& table, NodeId node) {
  std::string text;
  for (const auto& member : table.members) {
    if (const auto reason = member.up && is_awaited(member, node) ? missing_at(member) : "";
        !reason.empty()) {
      text += fmt::format("{}node {} reports {}", text.empty() ? "" : "; ", member.id.value(),
                          printable(reason));
    }
  }
  return text;
}

std::vector<NodeId> down_members(const MemberTable& table) {
  std::vector<NodeId> nodes;
  for (const auto& member : table.members) {
    if (!member.up) {
      nodes.push_back(member.id);
    }
  }
  return nodes;
}

}  // namespace

Result<MemberTable> wait_until_ready(Admin& admin, NodeId node) {
  const auto deadline = std::chrono::steady_clock::now() + kAppearanceTimeout;
  for (std::string shown;; std::this_thread::sleep_for(kReadyPollInterval)) {
    auto table = admin.wait_until_settled(node);
    if (!table) {
      return table;
    }
    if (const auto switched = admin.check_splits(); !switched) {
      return std::unexpected(switched.error());
    }
    const auto down = down_members(*table);
    const bool awaits_start =
        node ? has_node(down, node) : std::ranges::any_of(down, [&](NodeId id) {
          return is_awaited(*table->find(id), node);
        });
    const auto reason = awaits_start && std::chrono::steady_clock::now() < deadline
                            ? "no link to " + node::name_nodes(down)
                            : unready_members(*table, node);
    if (!reason.empty()) {
      if (std::exchange(shown, reason) != reason) {
        fmt::print(stderr, "waiting: {}\n", reason);
      }
      continue;
    }
    if (has_node(down, node)) {
      return fail(ErrorCode::kGeneric, "node {} is down", node.value());
    }
    if (!down.empty()) {
      complain(kOk, "warning: no link to " + node::name_nodes(down));
    }
    return table;
  }
}

std::jthread limit_wait(Duration timeout) {
  if (timeout == Duration(0)) {
    return {};
  }
  return std::jthread([timeout](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    if (!std::condition_variable_any().wait_for(lock, stop, timeout,
                                                [&stop] { return stop.stop_requested(); })) {
      std::_Exit(
          complain(kFailed, fmt::format("timed out after {:g}s; any change in progress continues",
                                        std::chrono::duration<double>(timeout).count())));
    }
  });
}

}  // namespace kvorum::app
