#include "app/members/can_stop.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <set>
#include <thread>

#include "app/common/admin/admin.h"
#include "app/common/unit_flags.h"
#include "model/error_markers.h"
#include "node/base/cluster/forming.h"

namespace kvorum::app {
namespace {

constexpr Duration kStopRetryInterval = 500ms;

struct CanStopFlags {
  std::vector<std::uint32_t> nodes;
  Duration wait = 0s;
  bool ignores_full_disks = false;
  bool ignores_unavoidable = false;
};

struct StopAnswer {
  int exit_code = kUndecided;
  std::vector<std::string> reasons;
  bool may_change = true;
};

StopAnswer ask_can_stop(Admin& admin, const CanStopFlags& flags) {
  std::vector<std::string> args{"KV.MEMBERS", "CANSTOP"};
  for (const auto node : flags.nodes) {
    args.push_back(std::to_string(node));
  }
  if (flags.ignores_full_disks) {
    args.emplace_back("IGNOREFULLDISKS");
  }
  if (flags.ignores_unavoidable) {
    args.emplace_back("IGNOREUNAVOIDABLE");
  }
  const auto reply = admin.call(args);
  if (!reply) {
    const auto code = reply.error().code;
    const auto& detail = reply.error().detail;
    return {detail.starts_with(kUnknownNodeMarker) ? kBadInput : kUndecided,
            {detail},
            code == ErrorCode::kIo || code == ErrorCode::kBusy};
  }
  const auto& verdict = field_of(*reply, "verdict").text;
  StopAnswer answer{verdict == "yes" ? kOk : verdict == "no" ? kFailed : kUndecided, {}};
  for (const auto& reason : field_of(*reply, "reasons").elements) {
    answer.reasons.push_back(reason.text);
  }
  return answer;
}

int run_can_stop(const client::Endpoint& endpoint, const CanStopFlags& flags) {
  Admin admin(endpoint);
  const auto deadline = std::chrono::steady_clock::now() + flags.wait;
  auto answer = ask_can_stop(admin, flags);
  while (answer.exit_code != kOk && answer.may_change &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kStopRetryInterval);
    answer = ask_can_stop(admin, flags);
  }
  if (answer.exit_code == kBadInput) {
    return complain(kBadInput, answer.reasons.front());
  }
  const std::set distinct(flags.nodes.begin(), flags.nodes.end());
  const auto names = node::name_nodes(std::vector<NodeId>(distinct.begin(), distinct.end()));
  if (answer.exit_code == kUndecided) {
    fmt::print("cannot tell whether {} can stop:\n", names);
  } else {
    fmt::print("{} {}\n", names, answer.exit_code == kOk ? "can stop" : "cannot stop:");
  }
  for (const auto& reason : answer.reasons) {
    fmt::print("  {}\n", reason);
  }
  return answer.exit_code;
}

}  // namespace

CLI::App* add_can_stop(CLI::App& members, ClusterAddress& address, int& exit_code) {
  const auto flags = std::make_shared<CanStopFlags>();
  auto* command = members.add_subcommand(
      "can-stop", "Check whether every partition keeps its quorum if these nodes stop");
  command->add_option("node", flags->nodes, "The ids of the nodes that would be down together")
      ->required()
      ->check(CLI::Range(1U, kMaxNodeId));
  add_duration_flag(
      command, "--wait", {.bare_unit = 1s, .max = kTimeLimitRules.max},
      [&wait = flags->wait](Duration value) { wait = value; },
      "Keep asking for this long until they can, such as 10m (default: ask once)");
  command->add_flag("--ignore-unavoidable", flags->ignores_unavoidable,
                    "Accept outages that waiting cannot avoid, as with w=3 of three replicas");
  command->add_flag("--ignore-full-disks", flags->ignores_full_disks,
                    "Count nodes whose disks are full, although they accept no writes");
  command->callback([flags, &address, &exit_code] {
    const auto resolved = resolve_address(address);
    exit_code = resolved ? run_can_stop(address.endpoint, *flags) : report(resolved.error());
  });
  return command;
}

}  // namespace kvorum::app
