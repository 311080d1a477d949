#include "access/cluster_rules.h"

#include <algorithm>

#include "base/ascii.h"

namespace kvorum::access {
namespace {

using Use = ClusterCommand::Use;

constexpr Categories kSlowCommand = bit(Category::kSlow);
constexpr ClusterCommand kClusterCommands[] = {
    {"asking", 1, bit(Category::kFast) | bit(Category::kConnection), Use::kDiscovery},
    {"cluster|help", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|info", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|keyslot", 3, kSlowCommand, Use::kDiscovery},
    {"cluster|myid", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|nodes", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|shards", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|slots", 2, kSlowCommand, Use::kDiscovery},
    {"cluster|countkeysinslot", 3, kSlowCommand, Use::kKeys},
    {"cluster|getkeysinslot", 4, kSlowCommand, Use::kKeys},
    // Every port has it. `kvorum cli` needs it as Cluster clients need CLUSTER SLOTS.
    {"kv.members|addresses", 2, kSlowCommand, Use::kDiscovery},
};

ByteView parent_of(const ClusterCommand& command) {
  return command.name.substr(0, command.name.find('|'));
}

bool is_in_category(const ClusterCommand& command, ByteView name) {
  const auto category = parse_category(name);
  return category ? (command.categories & bit(*category)) != 0 : name == "all";
}

// In the order of precedence between selectors.
enum class Grant : std::uint8_t { kNone, kRemovedByName, kGiven };

Grant grant_of(const Selector& selector, const ClusterCommand& command) {
  auto grant = Grant::kNone;
  for (const ByteView rule : selector.command_rules) {
    const auto subject = rule.substr(1);
    const bool adds = rule.starts_with('+');
    if (subject == command.name || subject == parent_of(command)) {
      grant = adds ? Grant::kGiven : Grant::kRemovedByName;
    } else if (subject.starts_with('@') && is_in_category(command, subject.substr(1)) &&
               (adds || grant == Grant::kGiven)) {
      grant = adds ? Grant::kGiven : Grant::kNone;
    }
  }
  return grant;
}

}  // namespace

std::span<const ClusterCommand> cluster_commands() { return kClusterCommands; }

const ClusterCommand* find_cluster_command(std::span<const ByteView> args) {
  for (const auto& command : kClusterCommands) {
    const auto parent = parent_of(command);
    if (same_word(args[0], parent) &&
        (parent == command.name ||
         (args.size() > 1 && same_word(args[1], command.name.substr(parent.size() + 1))))) {
      return &command;
    }
  }
  return nullptr;
}

bool grants(const Selector& selector, const ClusterCommand& command) {
  return grant_of(selector, command) == Grant::kGiven;
}

bool may_run(const User& user, const ClusterCommand& command) {
  auto grant = Grant::kNone;
  for (const auto& selector : user.selectors) {
    grant = std::max(grant, grant_of(selector, command));
  }
  return grant == Grant::kGiven || (grant == Grant::kNone && command.use == Use::kDiscovery);
}

}  // namespace kvorum::access
