// kvorum members
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "app/common/address_flags.h"
#include "app/common/admin/admin.h"
#include "app/common/unit_flags.h"
#include "app/common/verbs.h"
#include "app/members/can_stop.h"
#include "app/members/member_listing.h"
#include "app/members/member_wait.h"

namespace kvorum::app {
namespace {

constexpr Duration kJoinPollInterval = 100ms;

struct MembersFlags {
  ClusterAddress address;
  std::uint32_t node = 0;
  std::uint32_t successor = 0;
  bool force = false;
  bool ignore_zones = false;
  bool json = false;
  bool no_wait = false;
  Duration timeout{0};
};

Result<MemberTable> wait_for_admission(Admin& admin, NodeId node) {
  const auto deadline = std::chrono::steady_clock::now() + kAppearanceTimeout;
  for (;; std::this_thread::sleep_for(kJoinPollInterval)) {
    auto table = admin.members();
    if (!table || !node || table->find(node) != nullptr) {
      return table;
    }
    if (std::chrono::steady_clock::now() >= deadline) {
      return fail(ErrorCode::kGeneric,
                  "node {} is not a member: start it with `kvorum server --join` first",
                  node.value());
    }
  }
}

Result<void> remove_node(Admin& admin, const MembersFlags& flags) {
  const NodeId node(flags.node);
  if (auto removed = admin.remove(node, flags.force, flags.ignore_zones);
      !removed || flags.no_wait) {
    return removed.transform([&] { fmt::print("node {} is being removed\n", flags.node); });
  }
  return admin.wait_until_settled(node, true).transform([&](const MemberTable& table) {
    fmt::print("node {} is removed\n", flags.node);
    print_members(admin, table);
  });
}

// The command names the node, so that it may be sent twice.
Result<void> keep_node(Admin& admin, NodeId node) {
  return admin.members().and_then([&](const MemberTable& table) -> Result<void> {
    auto pending = table.members;
    std::erase_if(pending, [node](const auto& member) {
      return member.state == MemberState::kJoining || member.state == MemberState::kActive ||
             (node && member.id != node);
    });
    const bool is_leaving = !pending.empty();
    if (!node && pending.size() != 1) {
      return fail(ErrorCode::kGeneric, "{}",
                  is_leaving ? "several nodes are being removed: name one" : "no node is leaving");
    }
    const auto id = fmt::to_string((node ? node : pending.front().id).value());
    return admin.call({"KV.MEMBERS", "CANCEL", id}).transform([&](const wire::Reply&) {
      fmt::print("node {} {}\n", id,
                 is_leaving ? "stays: its removal is cancelled" : "is not being removed");
    });
  });
}

// The old node stays until the new one has caught up.
Result<void> replace_node(Admin& admin, const MembersFlags& flags) {
  if (flags.node == flags.successor) {
    return fail(ErrorCode::kConfig, "a node cannot replace itself; the new one needs another id");
  }
  for (bool told = false;; std::this_thread::sleep_for(kJoinPollInterval)) {
    const auto table = wait_for_admission(admin, NodeId(flags.successor));
    if (!table) {
      return std::unexpected(table.error());
    }
    const auto* successor = table->find(NodeId(flags.successor));
    if (successor->state != MemberState::kJoining && successor->state != MemberState::kActive) {
      return fail(ErrorCode::kGeneric, "node {} is being removed", flags.successor);
    }
    if (successor->state == MemberState::kActive) {
      return successor->up ? remove_node(admin, flags)
                           : fail(ErrorCode::kGeneric, "node {} is down", flags.successor);
    }
    if (!std::exchange(told, true)) {
      fmt::print(stderr, "waiting: node {} is joining\n", flags.successor);
    }
  }
}

}  // namespace

void add_members_verb(CLI::App& app, int& exit_code) {
  const auto flags = std::make_shared<MembersFlags>();
  auto* members = app.add_subcommand("members", "List, remove and replace the nodes of a cluster");
  add_address_flags(members, flags->address);
  auto* json = members->add_flag("--json", flags->json, "Print one JSON object (list and wait)");
  members->require_subcommand(0, 1)->fallthrough();
  members->add_subcommand("list", "Show every node, and what is being rebalanced (the default)");
  auto* wait = members->add_subcommand(
      "wait", "Return when no change or split is running, and the nodes have their data and votes");
  wait->add_option("node", flags->node,
                   "First wait until the node with this id has joined and is up")
      ->check(CLI::Range(1U, kMaxNodeId));
  add_duration_flag(
      wait, "--timeout", kTimeLimitRules, [flags](Duration value) { flags->timeout = value; },
      "Fail after this long, such as 10m (default: no limit)");
  auto* remove = members->add_subcommand("remove", "Move a node's data and vote away, and stop it");
  auto* replace =
      members->add_subcommand("replace", "Remove a node once a new one has joined and caught up");
  for (auto* verb : {remove, replace}) {
    verb->add_option("node", flags->node, "The id of the node to remove")
        ->required()
        ->check(CLI::Range(1U, kMaxNodeId));
    verb->add_flag(
        "--force", flags->force,
        "Remove it despite broken links, or even if it is down. The leaderless writes that only a "
        "down node has are lost");
    verb->add_flag("--ignore-zones", flags->ignore_zones,
                   "Remove it even if one zone then holds a majority of some replicas");
    verb->add_flag("--no-wait", flags->no_wait, "Return once the removal has begun");
  }
  replace->add_option("new-node", flags->successor, "The id of a node that was started with --join")
      ->required()
      ->check(CLI::Range(1U, kMaxNodeId));
  auto* cancel = members->add_subcommand("cancel", "Withdraw a pending removal, and keep the node");
  cancel
      ->add_option("node", flags->node,
                   "The id of the node to keep (default: the one that is leaving)")
      ->check(CLI::Range(1U, kMaxNodeId));
  auto* can_stop = add_can_stop(*members, flags->address, exit_code);
  for (auto* verb : {remove, replace, cancel, can_stop}) {
    verb->excludes(json);
  }
  members->footer("To add a node, start it with `kvorum server --join HOST:PORT`.");
  members->callback([flags, wait, remove, replace, cancel, can_stop, &exit_code] {
    if (can_stop->parsed()) {
      return;
    }
    const auto time_limit = limit_wait(flags->timeout);
    const auto done = resolve_address(flags->address).and_then([&] {
      Admin admin(flags->address.endpoint);
      if (remove->parsed() || replace->parsed()) {
        return remove->parsed() ? remove_node(admin, *flags) : replace_node(admin, *flags);
      }
      const NodeId node(flags->node);
      if (cancel->parsed()) {
        return keep_node(admin, node);
      }
      auto table = wait_for_admission(admin, node);
      return (table && wait->parsed() ? wait_until_ready(admin, node) : table)
          .transform([&](const MemberTable& shown) {
            (flags->json ? print_members_json : print_members)(admin, shown);
          });
    });
    exit_code = done ? kOk : report(done.error());
  });
}

}  // namespace kvorum::app
