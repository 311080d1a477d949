#include "commands/permitted_databases.h"

#include <algorithm>

#include "base/mutant.h"
#include "commands/rights.h"

namespace kvorum::node {

PermittedDatabases::PermittedDatabases(const access::User* user, ByteView command,
                                       ByteView subcommand)
    : user_(user) {
  if (user == nullptr) {
    return;
  }
  const ByteView words[] = {command, subcommand};
  const auto place = catalog_place(*find_command(command), words);
  for (const auto& selector : user->selectors) {
    if (selector.may_run(place, words)) {
      sets_.push_back(&selector.databases);
    }
  }
}

bool PermittedDatabases::has_all() const {
  return std::ranges::any_of(sets_, &access::DatabaseSet::all) ||
         KVORUM_MUTANT(kKillInAllDatabases);
}

bool PermittedDatabases::contains(const Keyspace& keyspace) const {
  return std::ranges::any_of(
      sets_, [&](const access::DatabaseSet* set) { return set->contains(database_of(keyspace)); });
}

bool PermittedDatabases::contains_connection(const access::User* owner,
                                             const Keyspace* selected) const {
  if (has_all()) {
    return true;
  }
  if (owner == nullptr || user_ == nullptr) {
    return false;
  }
  const bool uses_selected =
      selected != nullptr && std::ranges::any_of(owner->selectors, [&](const auto& selector) {
        return !selector.keys.empty() && selector.databases.contains(database_of(*selected));
      });
  return uses_selected ? contains(*selected) : owner->name == user_->name;
}

}  // namespace kvorum::node
