// The filters of CLIENT LIST and CLIENT KILL.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "access/users.h"
#include "commands/arguments.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// Borrows from the request.
class ClientFilter {
 public:
  enum class Field : std::uint8_t {
    kId,
    kType,
    kAddress,
    kLocalAddress,
    kIp,
    kUser,
    kName,
    kLibraryName,
    kLibraryVersion,
    kDatabase,
    kFlags,
    kCapabilities,
    kAge,
    kIdle,
  };
  enum class Use : std::uint8_t { kList, kKill };

  static Result<ClientFilter> parse(Args args, Use use, const access::Users& users);

  bool matches(const Session& session, const Session& caller, Connections& connections,
               Instant now) const;

 private:
  struct Condition {
    ByteView text;
    std::int64_t number = 0;
    std::set<ConnId> ids;
  };

  static Result<void> parse_value(Field field, ByteView name, const access::Users& users,
                                  Condition& condition);
  static bool holds(Field field, const Condition& condition, const Session& session,
                    Connections& connections, Instant now);

  // By field and whether it is negated. A repeated filter replaces the earlier one; IDs add up.
  std::map<std::pair<Field, bool>, Condition> conditions_;
  bool skips_caller_ = false;
};

}  // namespace kvorum::node
