#include "app/import/user_import.h"

#include "access/users.h"
#include "base/shown_text.h"
#include "base/words.h"
#include "model/keyspace.h"
#include "node/commands/rights.h"

namespace kvorum::app::importer {

Result<UserImport> UserImport::plan(const std::vector<SourceUser>& users, Target& target,
                                    const TargetInfo& info, bool replace) {
  UserImport planned;
  for (const auto& user : users) {
    planned.add(user, info);
  }
  const auto existing = target.call({"ACL", "LIST"});
  const auto own = existing.and_then([&](const auto&) { return target.call({"ACL", "WHOAMI"}); });
  if (!own) {
    return tl::unexpected(own.error());
  }
  for (const auto& line : existing->elements) {
    ByteView rules = line.text;
    take_until(rules, ' ');
    const Bytes name(take_until(rules, ' '));
    const auto found = planned.rules_.find(name);
    if (found == planned.rules_.end() || found->second == rules) {
      continue;
    }
    if (name == own->text) {
      planned.rules_.erase(found);
      planned.omissions_.emplace_back("the user " + shown(name),
                                      "the import is logged in to the target as this user");
    } else if (!replace) {
      return fail(ErrorCode::kConfig,
                  "the target has the user {} with other rules; --replace overwrites it",
                  shown(name));
    }
  }
  return planned;
}

void UserImport::add(const SourceUser& source, const TargetInfo& info) {
  if (source.name == access::kDefaultUser) {
    skips_default_ = true;
    return;
  }
  access::User user;
  const std::vector<ByteView> rules(source.rules.begin(), source.rules.end());
  if (const auto applied = access::apply(node::catalog(), rules, user); !applied) {
    omissions_.emplace_back("the user " + shown(source.name), applied.error().detail);
    return;
  }
  for (auto& selector : user.selectors) {
    selector.databases = map_databases(selector.databases, source.name, info);
  }
  rules_[source.name] = to_text(user);
}

// A number without a destination is dropped, because in the target it stands for other data.
access::DatabaseSet UserImport::map_databases(const access::DatabaseSet& source, ByteView user,
                                              const TargetInfo& info) {
  access::DatabaseSet mapped{.all = source.all, .names = source.names};
  for (const auto number : source.numbers) {
    const auto destination = info.mapping.target_of(number);
    if (!destination || !info.check_databases({*destination}, true)) {
      omissions_.emplace_back(
          fmt::format("the access of the user {} to database {}", shown(user), number),
          fmt::format("that database has no destination; name one with --map-db {}=NAME", number));
      continue;
    }
    const auto id = static_cast<std::uint32_t>(*destination);
    if (const auto found = info.keyspaces.find(id);
        found != info.keyspaces.end() && found->second != database_name(id)) {
      mapped.names.insert(found->second);
    } else {
      mapped.numbers.insert(id);
    }
  }
  return mapped;
}

Result<std::uint64_t> UserImport::write(Target& target, Console& console) const {
  if (skips_default_) {
    console.print(
        "The user default is not copied, and keeps its password and rules in the target.");
  }
  for (const auto& [what, reason] : omissions_) {
    console.omit(what, reason);
  }
  std::uint64_t written = 0;
  for (const auto& user : rules_) {
    auto request = split_words(user.second);
    request.insert(request.begin(), {"ACL", "SETUSER", user.first, "reset"});
    target.send(request, [&](const wire::Reply& reply) {
      reply.is_error() ? console.omit("the user " + shown(user.first), reply.text)
                       : void(++written);
    });
    if (auto drained = target.drain(); !drained) {
      return tl::unexpected(std::move(drained.error()));
    }
  }
  return written;
}

}  // namespace kvorum::app::importer
