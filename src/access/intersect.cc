#include "access/intersect.h"

#include <algorithm>
#include <map>
#include <set>

#include "access/cluster_rules.h"

namespace kvorum::access {
namespace {

Selector common_selector(const Selector& a, const Selector& b) {
  Selector common;
  common.commands = a.commands & b.commands;
  common.databases = common_databases(a.databases, b.databases);
  for (const auto& command : cluster_commands()) {
    if (grants(a, command) && grants(b, command)) {
      common.command_rules.push_back('+' + Bytes(command.name));
    }
  }
  for (const auto* selector : {&a, &b}) {
    for (const auto& [place, argument] : selector->first_arguments) {
      if (const ByteView args[] = {{}, argument};
          a.may_run(place, args) && b.may_run(place, args)) {
        common.first_arguments.emplace(place, argument);
      }
    }
  }
  std::set<std::pair<ByteView, std::uint8_t>> added;
  const auto add_covered = [&](const Selector& from, const Selector& by) {
    std::multimap<ByteView, std::uint8_t> covers;
    for (const auto& key : by.keys) {
      covers.emplace(key.text, key.rights);
    }
    for (const auto& key : from.keys) {
      for (const auto text : {ByteView(key.text), ByteView("*")}) {
        for (auto [cover, end] = covers.equal_range(text); cover != end; ++cover) {
          const auto rights = static_cast<std::uint8_t>(key.rights & cover->second);
          if (added.emplace(key.text, rights).second) {
            common.keys.push_back({key.text, rights, key.glob});
          }
        }
      }
    }
  };
  add_covered(a, b);
  add_covered(b, a);
  common.channels = a.may_use_all_channels() ? b.channels : a.channels;
  std::erase_if(common.channels, [&](const Bytes& rule) { return !b.may_use_channel(rule, true); });
  return common;
}

bool same_selector(const Selector& a, const Selector& b) {
  const auto is_granted_alike = [&](const ClusterCommand& command) {
    return grants(a, command) == grants(b, command);
  };
  return a.commands == b.commands && std::ranges::all_of(cluster_commands(), is_granted_alike) &&
         a.first_arguments == b.first_arguments && a.channels == b.channels &&
         a.databases == b.databases &&
         std::equal(a.keys.begin(), a.keys.end(), b.keys.begin(), b.keys.end(),
                    [](const KeyPattern& x, const KeyPattern& y) {
                      return x.text == y.text && x.rights == y.rights;
                    });
}

// 0 means unlimited.
std::uint64_t lower_limit(std::uint64_t a, std::uint64_t b) {
  return a == 0 || b == 0 ? std::max(a, b) : std::min(a, b);
}

User common_user(const User& a, const User& b) {
  User common = a;
  common.on = a.on && b.on;
  common.without_password = a.without_password && b.without_password;
  if (a.without_password) {
    common.passwords = b.passwords;
  } else if (!b.without_password) {
    const std::set<ByteView> others(b.passwords.begin(), b.passwords.end());
    std::erase_if(common.passwords, [&](const Bytes& hash) { return !others.contains(hash); });
  }
  common.quota = {lower_limit(a.quota.connections, b.quota.connections),
                  lower_limit(a.quota.commands, b.quota.commands),
                  lower_limit(a.quota.unread, b.quota.unread)};
  if (std::equal(a.selectors.begin(), a.selectors.end(), b.selectors.begin(), b.selectors.end(),
                 same_selector)) {
    return common;
  }
  common.selectors.clear();
  for (const auto& x : a.selectors) {
    for (const auto& y : b.selectors) {
      if (common.selectors.size() == kMaxCommonSelectors) {
        return common;
      }
      common.selectors.push_back(common_selector(x, y));
    }
  }
  return common;
}

void deny_cluster_commands(const User& a, const User& b, User& common) {
  for (const auto& command : cluster_commands()) {
    if (may_run(common, command) && !(may_run(a, command) && may_run(b, command))) {
      common.selectors.front().command_rules.push_back('-' + Bytes(command.name));
    }
  }
}

}  // namespace

Users intersect(const Users& a, const Users& b) {
  Users common;
  common.version = std::max(a.version, b.version);
  for (const auto& [name, user] : a.all) {
    if (const auto* other = b.find(name)) {
      auto& both = common.all[name] = common_user(user, *other);
      deny_cluster_commands(user, *other, both);
    }
  }
  return common;
}

}  // namespace kvorum::access
