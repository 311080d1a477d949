#include "node/reporting/stats/config_command.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/subcommands.h"
#include "kv/base/glob.h"

namespace kvorum::node {
namespace {

constexpr ByteView kImmutable = "can't set immutable config";
// What CONFIG GET adds on the Cluster port.
constexpr std::pair<ByteView, ByteView> kClusterPortSettings[] = {
    {"cluster-enabled", "yes"}, {"cluster-require-full-coverage", "no"}};

Error setting_error(const Settings::Definition& setting, ByteView why) {
  return {
      ErrorCode::kGeneric,
      fmt::format("CONFIG SET failed (possibly related to argument '{}') - {}", setting.name, why)};
}

Result<Bytes> normalize_setting(const Settings::Definition& setting, ByteView text) {
  if (setting.scope != Settings::Scope::kFixed) {
    return setting.normalize(text);
  }
  // Clients set some values only to be sure of them.
  return setting.current() == text ? Result<Bytes>(text)
                                   : fail(ErrorCode::kGeneric, "{}", kImmutable);
}

}  // namespace

Result<ConfigCommand::Changes> ConfigCommand::parse(Args pairs) const {
  Changes changes;
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    if (same_word(pairs[i], "REQUIREPASS")) {
      return fail(ErrorCode::kGeneric,
                  "CONFIG SET cannot change requirepass. To change the password on all nodes, use "
                  "ACL SETUSER default resetpass >PASSWORD");
    }
    const auto* setting = settings_.find(pairs[i]);
    if (setting == nullptr) {
      return fail(ErrorCode::kGeneric,
                  "Unknown option or number of arguments for CONFIG SET - '{}'",
                  printable(pairs[i].substr(0, kShownWord)));
    }
    auto value = normalize_setting(*setting, pairs[i + 1]);
    if (!value) {
      return std::unexpected(setting_error(*setting, value.error().detail));
    }
    if (setting->scope == Settings::Scope::kCluster) {
      changes.cluster[Bytes(setting->name)] = std::move(*value);
    } else if (setting->scope == Settings::Scope::kNode) {
      changes.node.emplace_back(setting, std::move(*value));
    }
  }
  return changes;
}

Result<RequestPtr> ConfigCommand::make_request(Args args) const {
  if (!same_word(args[1], "SET") || args.size() % 2 != 0) {
    return nullptr;
  }
  auto changes = parse(args.subspan(2));
  if (!changes) {
    return std::unexpected(changes.error());
  }
  if (changes->cluster.empty()) {
    return nullptr;
  }
  return settings_.make_change(std::move(changes->cluster), [node = std::move(changes->node)] {
    for (const auto& [setting, value] : node) {
      setting->apply(value);
    }
  });
}

void ConfigCommand::run(Args args, bool on_cluster_port, ReplyWriter& reply) const {
  constexpr SubcommandForm kForms[] = {{"GET", 3, kUnlimitedArguments},
                                       {"SET", 4, kUnlimitedArguments},
                                       {"RESETSTAT", 2, 2},
                                       {"HELP", 2, 2}};
  const auto word = check_subcommand(args, kForms);
  if (!word) {
    return reply.error(word.error());
  }
  const bool sets = *word == "SET";
  if (sets ? args.size() % 2 != 0 : *word != "GET") {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (sets) {
    const auto changes = parse(args.subspan(2));
    if (!changes) {
      return reply.error(changes.error());
    }
    for (const auto& [name, value] : changes->cluster) {  // this path cannot wait for group 0
      const auto& setting = *settings_.find(name);
      if (value != settings_.stored_value(setting) && value != settings_.current_value(setting)) {
        return reply.error(setting_error(setting, kImmutable));
      }
    }
    for (const auto& [setting, value] : changes->node) {
      setting->apply(value);
    }
    return reply.status("OK");
  }
  const auto is_requested = [patterns = args.subspan(2)](ByteView name) {
    return std::ranges::any_of(
        patterns, [name](ByteView pattern) { return kv::Glob(lower(pattern)).matches(name); });
  };
  std::vector<std::pair<ByteView, Bytes>> found;
  for (const auto& setting : settings_.definitions()) {
    if (is_requested(setting.name)) {
      found.emplace_back(setting.name, settings_.current_value(setting));
    }
  }
  for (const auto& [name, value] : kClusterPortSettings) {
    if (on_cluster_port && is_requested(name)) {
      found.emplace_back(name, value);
    }
  }
  reply.map(found.size());
  for (const auto& [name, value] : found) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

}  // namespace kvorum::node
