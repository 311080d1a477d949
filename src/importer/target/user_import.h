// Copies users to the target, with their databases renumbered as the data's are.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "access/rules.h"
#include "importer/source/source_users.h"
#include "importer/target/target_info.h"
#include "psync/console.h"

namespace kvorum::app::importer {

class UserImport {
 public:
  // Writes nothing. Without `replace`, it fails if the target has one of the users with other
  // rules. If the target has keys outside the `imported` databases, no user gains all databases.
  static Result<UserImport> plan(const std::vector<SourceUser>& users, Target& target,
                                 const TargetInfo& info, const std::set<std::uint64_t>& imported,
                                 bool replace);

  // The target's databases that the users' rules name. Some may not exist yet.
  const std::set<std::uint64_t>& databases() const { return databases_; }

  // Lists what it leaves out, and returns the number of users that the target has received.
  Result<std::uint64_t> write(Target& target, Console& console) const;

 private:
  void add(const SourceUser& source, const TargetInfo& info);
  void confine(const client::Endpoint& target, const TargetInfo& info,
               const std::set<std::uint64_t>& imported, const std::map<Bytes, Bytes>& existing);
  access::Database use_database(std::uint64_t destination, const TargetInfo& info);
  access::DatabaseSet map_databases(const access::DatabaseSet& source, ByteView user,
                                    const TargetInfo& info);
  std::vector<Bytes> map_select_rule(ByteView rule, ByteView user, const TargetInfo& info);
  std::optional<access::Database> map_database(std::uint32_t number, ByteView user,
                                               const TargetInfo& info);
  void compare_default(ByteView target_rules);

  std::map<Bytes, access::User> users_;
  std::vector<std::pair<std::string, std::string>> omissions_;  // with their reasons
  std::set<std::uint64_t> databases_;
  std::optional<access::User> default_;  // of the source; it is only compared
};

}  // namespace kvorum::app::importer
