// What a command acts on, and so which databases its user needs (commands/database_rights.h).
#pragma once

#include <cstdint>

namespace kvorum::cmd {

enum class Target : std::uint8_t {
  kUnstated,  // becomes kSelected in a data command with keys, and does not compile in other rows
  // The connection itself, a report that any user may see, or the shared channels and script texts.
  kNone,
  kSelected,         // the connection's database
  kNamed,            // the database in the first argument after the row's name, if there is one
  kNamedOrSelected,  // the same, and otherwise the connection's
  kPermitted,        // several databases, of which the handler must skip those that the user lacks
  kAll,              // it can reveal, change or delay any database, or widen the user's permissions
};

}  // namespace kvorum::cmd
