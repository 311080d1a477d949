// The databases that a command with Target::kPermitted may act on.
#pragma once

#include <vector>

#include "access/rules.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// Borrows from the user, so it must not outlive a change of the users.
class PermittedDatabases {
 public:
  // Those of the selectors that allow the command. A null user has none.
  PermittedDatabases(const access::User* user, ByteView command, ByteView subcommand);

  bool has_all() const;
  bool contains(const Keyspace& keyspace) const;
  // Whether the command may act on a connection of `owner`. One that has not selected a database of
  // its user, such as a subscriber that stays in database 0, belongs only to that user.
  bool contains_connection(const access::User* owner, const Keyspace* selected) const;

 private:
  const access::User* user_;
  std::vector<const access::DatabaseSet*> sets_;
};

}  // namespace kvorum::node
