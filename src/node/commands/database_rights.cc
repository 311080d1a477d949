#include "node/commands/database_rights.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "base/parse.h"
#include "base/words.h"
#include "node/commands/rights.h"

namespace kvorum::node {
namespace {

enum class DatabaseNeed : std::uint8_t {
  kNone,
  kSelected,
  kFirstArgument,   // names a keyspace
  kSecondArgument,  // if there is one
  kAll,
};

// They reveal or change the data of every database, or would let a user widen its own permissions.
// A function runs with the permissions of its callers, and channel names can contain keys.
constexpr ByteView kNeedAllDatabases =
    "flushall sync kv.backup kv.members kv.recover kv.repair config|set "
    "acl|deluser acl|dryrun acl|getuser acl|list acl|log acl|setuser "
    "function|delete function|flush function|load function|restore function|stats pubsub|channels";
constexpr ByteView kNameKeyspace =
    "kv.keyspace|alter kv.keyspace|create kv.keyspace|drop "
    "kv.policy|del kv.policy|list kv.policy|set";
// The commands that use the selected keyspace without being data commands.
constexpr ByteView kUseSelectedKeyspace = "watch kv.conflicts kv.lead kv.once kv.readable kv.where";
// The data commands whose state all keyspaces share.
constexpr ByteView kSharedByKeyspaces = "function script publish spublish pubsub";

const CommandSpec& command_of_row(const CommandSpec& row) {
  return *find_command(row.name.substr(0, row.name.find('|')));
}

DatabaseNeed classify_row(const CommandSpec& row) {
  const auto is_among = [](ByteView name, ByteView list) {
    return std::ranges::count(split_words(list), name) > 0;
  };
  const auto& command = command_of_row(row);
  if (is_among(row.name, kNeedAllDatabases)) {
    return DatabaseNeed::kAll;
  }
  if (is_among(row.name, kNameKeyspace)) {
    return DatabaseNeed::kSecondArgument;
  }
  if (command.handler == Handler::kSelect) {
    return DatabaseNeed::kFirstArgument;
  }
  const bool uses_data = command.handler == Handler::kData && row.handler == Handler::kData &&
                         !is_among(command.name, kSharedByKeyspaces);
  return uses_data || is_among(row.name, kUseSelectedKeyspace) ? DatabaseNeed::kSelected
                                                               : DatabaseNeed::kNone;
}

struct DatabaseNeeds {
  std::vector<DatabaseNeed> by_place;
  access::Commands selected;
  access::Commands all;
};

const DatabaseNeeds& database_needs() {
  static const DatabaseNeeds kNeeds = [] {
    DatabaseNeeds needs;
    for (const auto* row : catalog_rows()) {
      const auto need = classify_row(*row);
      needs.selected[needs.by_place.size()] = need == DatabaseNeed::kSelected;
      needs.all[needs.by_place.size()] = need == DatabaseNeed::kAll;
      needs.by_place.push_back(need);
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
  const auto need = allowed.all ? DatabaseNeed::kNone : database_needs().by_place[place];
  if (need == DatabaseNeed::kAll) {
    return kAllDatabases;
  }
  if (need == DatabaseNeed::kSelected) {
    const auto database = selected.database();
    return allowed.contains(database) ? std::nullopt : std::optional(database.name);
  }
  const std::size_t position = need == DatabaseNeed::kFirstArgument ? 1 : 2;
  if (need == DatabaseNeed::kNone || position >= args.size()) {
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
