// Finds a keyspace in the table.
#include <algorithm>
#include <string>

#include "model/keyspaces/keyspace.h"

namespace kvorum {

const Keyspace* KeyspaceTable::find(KeyspaceId id) const {
  if (id.value() < keyspaces.size() && keyspaces[id.value()].id == id) {
    return &keyspaces[id.value()];  // no lower number is unused
  }
  const auto at = std::ranges::lower_bound(keyspaces, id, {}, &Keyspace::id);
  return at == keyspaces.end() || at->id != id ? nullptr : &*at;
}

const Keyspace* KeyspaceTable::find(ByteView name_or_number) const {
  const auto at = std::ranges::find_if(keyspaces, [&](const Keyspace& keyspace) {
    return name_or_number == keyspace.name || name_or_number == std::to_string(keyspace.id.value());
  });
  return at == keyspaces.end() ? nullptr : &*at;
}

}  // namespace kvorum
