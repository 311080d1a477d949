#include "importer/source/lost_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/shown_text.h"

namespace kvorum::app::importer {
namespace {

// KV.KEYSPACE DESCRIBE omits the settings that a keyspace does not have.
bool describes_setting(const wire::Reply& description, ByteView name) {
  const auto& fields = description.elements;
  for (std::size_t i = 0; i < fields.size(); i += 2) {
    if (fields[i].text == name) {
      return true;
    }
  }
  return false;
}

}  // namespace

Result<void> report_lost_settings(const Keyspace& original, const Dataset& dataset,
                                  const Destination& to) {
  for (const auto& feed : dataset.summary().omitted_feeds) {
    to.console.omit(fmt::format("the entries and consumer groups of feed '{}'", feed),
                    "only kvorum restore keeps them; create the groups again, and the feed if the "
                    "destination has none");
  }
  const auto& name = original.name;
  const auto is_original = [&](std::uint64_t number) {
    return to.info.keyspaces.at(number) == name;
  };
  if (std::ranges::none_of(to.info.databases, is_original)) {
    return {};
  }
  // A user that may not read the settings gets an error, and the import then names all of them.
  wire::Reply description;
  wire::Reply policies;
  if (original.level || original.maxmemory || !original.prefixes.empty()) {
    to.target.send({"KV.KEYSPACE", "DESCRIBE", name},
                   [&](const wire::Reply& reply) { description = reply; });
    to.target.send({"KV.POLICY", "LIST", name},
                   [&](const wire::Reply& reply) { policies = reply; });
  }
  return to.target.drain().transform([&] {
    const auto omit = [&](ByteView setting, const std::string& command) {
      to.console.omit(fmt::format("{} of keyspace '{}'", setting, name), "set it with " + command);
    };
    if (original.level && !describes_setting(description, "level")) {
      omit("the level",
           fmt::format("KV.KEYSPACE ALTER {} level={}", name, to_string(*original.level)));
    }
    if (original.maxmemory && !describes_setting(description, "maxmemory")) {
      omit("the memory limit", fmt::format("KV.KEYSPACE ALTER {} maxmemory={} maxmemory-policy={}",
                                           name, *original.maxmemory, original.eviction.name));
    }
    for (const auto& policy : original.prefixes.all()) {
      const auto has_prefix = [&policy](const wire::Reply& row) {
        return row.elements.size() > 1 && row.elements[1].text == policy.prefix;
      };
      if (std::ranges::none_of(policies.elements, has_prefix)) {
        omit("a policy", fmt::format("KV.POLICY SET {} {} {}", name, shown(policy.prefix),
                                     to_string(policy.level)));
      }
    }
  });
}

}  // namespace kvorum::app::importer
