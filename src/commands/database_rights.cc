#include "commands/database_rights.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/ascii.h"
#include "base/parse.h"
#include "base/words.h"
#include "commands/rights.h"
#include "model/commands/target.h"

namespace kvorum::node {
namespace {

const CommandSpec& command_of_row(const CommandSpec& row) {
  return *find_command(row.name.substr(0, row.name.find('|')));
}

struct DatabaseNeeds {
  access::Commands selected;
  access::Commands all;
};

const DatabaseNeeds& database_needs() {
  static const DatabaseNeeds kNeeds = [] {
    DatabaseNeeds needs;
    const auto rows = catalog_rows();
    for (std::size_t place = 0; place < rows.size(); ++place) {
      const auto target = rows[place]->target;
      needs.selected[place] =
          target == cmd::Target::kSelected || target == cmd::Target::kNamedOrSelected;
      needs.all[place] = target == cmd::Target::kAll;
    }
    return needs;
  }();
  return kNeeds;
}

// A numbered database that does not exist yet gets the number in its name.
access::Database named_database(const KeyspaceTable& keyspaces, ByteView text) {
  if (const auto* keyspace = keyspaces.find(text)) {
    return database_of(*keyspace);
  }
  for (std::uint32_t number = 0; number < kMostDatabases; ++number) {
    if (text == database_name(number)) {
      return {number, text};
    }
  }
  return {parse_number<std::uint32_t>(text), text};
}

}  // namespace

access::Database Selection::database() const {
  const auto* keyspace = keyspaces.find(id);
  return keyspace != nullptr ? database_of(*keyspace) : access::Database{id.value(), "(dropped)"};
}

std::optional<ByteView> missing_database(const access::DatabaseSet& allowed, std::size_t place,
                                         std::span<const ByteView> args,
                                         const Selection& selected) {
  using cmd::Target;
  if (allowed.all) {
    return std::nullopt;
  }
  const auto& row = *catalog_rows()[place];
  if (row.target == Target::kSelected ||
      (row.target == Target::kNamedOrSelected && args.size() == 1)) {
    const auto database = selected.database();
    return allowed.contains(database) ? std::nullopt : std::optional(database.name);
  }
  if (row.target == Target::kAll) {
    return kAllDatabases;
  }
  if (row.target == Target::kNone || row.target == Target::kPermitted) {
    return std::nullopt;
  }
  const std::size_t position = row.name.find('|') == ByteView::npos ? 1 : 2;
  if (position >= args.size()) {
    return std::nullopt;
  }
  if (!allowed.contains(named_database(selected.keyspaces, args[position]))) {
    return args[position];
  }
  // Other users may have permissions for the number that a new keyspace takes.
  constexpr ByteView kIdOption = "id=";
  if (position == 2 && same_word(args[1], "CREATE")) {
    for (const auto option : args.subspan(position + 1)) {
      if (option.starts_with(kIdOption) &&
          !allowed.contains(named_database(selected.keyspaces, option.substr(kIdOption.size())))) {
        return option.substr(kIdOption.size());
      }
    }
  }
  return std::nullopt;
}

access::Commands commands_in(const access::Selector& selector, const access::Database& database) {
  if (selector.databases.all) {
    return selector.commands;
  }
  const auto& needs = database_needs();
  return selector.commands &
         ~(selector.databases.contains(database) ? needs.all : needs.all | needs.selected);
}

bool may_see_request(const access::User& user, std::span<const ByteView> viewer,
                     const CommandSpec& request, const Selection& selected) {
  if (!user.has_database_rules()) {
    return true;
  }
  const bool is_confined = database_needs().selected[catalog_place(command_of_row(request), {})] ||
                           request.acl.find("@transaction") != ByteView::npos;
  const auto place = catalog_place(*find_command(viewer[0]), viewer);
  return std::ranges::any_of(user.selectors, [&](const access::Selector& selector) {
    return selector.may_run(place, viewer) &&
           (selector.databases.all ||
            (is_confined && selector.databases.contains(selected.database())));
  });
}

std::optional<KeyspaceId> notified_keyspace(ByteView channel) {
  if (!channel.starts_with("__keyspace@") && !channel.starts_with("__keyevent@")) {
    return std::nullopt;
  }
  take_until(channel, '@');
  const auto number = parse_number<std::uint32_t>(take_until(channel, '_'));
  return number ? std::optional(KeyspaceId(*number)) : std::nullopt;
}

bool may_receive_notification(const access::User& user, std::span<const ByteView> subscription,
                              ByteView channel, const Selection& source) {
  if (!user.has_database_rules()) {
    return true;
  }
  const auto place = catalog_place(*find_command(subscription[0]), subscription);
  const auto database = source.database();
  return std::ranges::any_of(user.selectors, [&](const access::Selector& selector) {
    return selector.databases.contains(database) && selector.may_run(place, subscription) &&
           selector.may_use_channel(channel, false);
  });
}

}  // namespace kvorum::node
