#include "importer/target/user_import.h"

#include "access/users.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "base/words.h"
#include "commands/rights.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {
namespace {

bool needs_no_password(const access::User& user) { return user.on && user.without_password; }

std::string permissions_text(const access::User& user) {
  access::User bare;
  bare.selectors = user.selectors;
  return to_text(bare);
}

// The name of a keyspace with keys that the import does not write to, or an empty string.
Result<std::string> find_foreign_keyspace(Target& target, const TargetInfo& info,
                                          const std::set<std::uint64_t>& imported) {
  for (const auto& [number, name] : info.keyspaces) {
    for (Bytes cursor; cursor != "0" && !imported.contains(number);) {
      target.select(number);
      const auto page =
          target.call({"SCAN", cursor.empty() ? "0" : ByteView(cursor), "COUNT", "4096"});
      if (!page) {
        return tl::unexpected(page.error());
      }
      if (!page->elements.at(1).elements.empty()) {
        return name;
      }
      cursor = page->elements.at(0).text;
    }
  }
  return std::string();
}

void add_database(const access::Database& database, access::DatabaseSet& set) {
  if (database.name.empty()) {
    set.numbers.insert(*database.number);
  } else {
    set.names.emplace(database.name);
  }
}

}  // namespace

Result<UserImport> UserImport::plan(const std::vector<SourceUser>& users, Target& target,
                                    const TargetInfo& info, const std::set<std::uint64_t>& imported,
                                    bool replace) {
  const auto foreign = find_foreign_keyspace(target, info, imported);
  target.select(0);  // a leaderless keyspace would refuse the import's functions
  if (!foreign) {
    return tl::unexpected(foreign.error());
  }
  UserImport planned;
  for (const auto& user : users) {
    planned.add(user, info, *foreign, imported);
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
    if (name == access::kDefaultUser && planned.default_) {
      planned.compare_default(rules);
    }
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

void UserImport::add(const SourceUser& source, const TargetInfo& info, const std::string& foreign,
                     const std::set<std::uint64_t>& imported) {
  std::vector<Bytes> mapped;
  for (const auto& rule : source.rules) {
    const auto parts = map_select_rule(rule, source.name, info);
    mapped.insert(mapped.end(), parts.begin(), parts.end());
  }
  access::User user;
  const std::vector<ByteView> rules(mapped.begin(), mapped.end());
  if (const auto applied = access::apply(node::catalog(), rules, user); !applied) {
    omissions_.emplace_back("the user " + shown(source.name), applied.error().detail);
    return;
  }
  for (auto& selector : user.selectors) {
    selector.databases = map_databases(selector.databases, source.name, info);
    if (selector.databases.all && !foreign.empty() && source.name != access::kDefaultUser) {
      selector.databases.all = false;
      for (const auto number : imported) {
        add_database(use_database(number, info), selector.databases);
      }
      omissions_.emplace_back(
          fmt::format("the access of the user {} to all databases", shown(source.name)),
          fmt::format("the keyspace {} has other data, so the user has only the imported "
                      "databases; ACL SETUSER can add more with db= or alldbs",
                      foreign));
    }
  }
  if (source.name == access::kDefaultUser) {
    default_ = std::move(user);
  } else {
    rules_[source.name] = to_text(user);
  }
}

// A number without a destination is dropped, because in the target it stands for other data.
std::optional<access::Database> UserImport::map_database(std::uint32_t number, ByteView user,
                                                         const TargetInfo& info) {
  const auto destination = info.mapping.target_of(number);
  if (!destination || !info.check_databases({*destination}, true)) {
    omissions_.emplace_back(
        fmt::format("the access of the user {} to database {}", shown(user), number),
        fmt::format("that database has no destination; name one with --map-db {}=NAME", number));
    return std::nullopt;
  }
  return use_database(*destination, info);
}

// The result has a name only if the destination is not a numbered database.
access::Database UserImport::use_database(std::uint64_t destination, const TargetInfo& info) {
  databases_.insert(destination);
  const auto id = static_cast<std::uint32_t>(destination);
  const auto found = info.keyspaces.find(id);
  const bool is_named = found != info.keyspaces.end() && found->second != database_name(id);
  return access::Database{id, is_named ? ByteView(found->second) : ByteView()};
}

access::DatabaseSet UserImport::map_databases(const access::DatabaseSet& source, ByteView user,
                                              const TargetInfo& info) {
  access::DatabaseSet mapped{.all = source.all, .names = source.names};
  for (const auto number : source.numbers) {
    if (const auto database = map_database(number, user, info)) {
      add_database(*database, mapped);
    }
  }
  return mapped;
}

// Redis has no db= rule, and limits users with +select|NUMBER. Other rules are returned unchanged.
// The rule may have the parentheses of a selector, which stay if it is dropped.
std::vector<Bytes> UserImport::map_select_rule(ByteView rule, ByteView user,
                                               const TargetInfo& info) {
  constexpr ByteView kSelectRule = "+select|";
  const ByteView opening = rule.starts_with('(') ? "(" : "";
  const ByteView closing = rule.ends_with(')') ? ")" : "";
  const auto bare = rule.substr(opening.size(), rule.size() - opening.size() - closing.size());
  const auto number = same_word(bare.substr(0, kSelectRule.size()), kSelectRule)
                          ? parse_number<std::uint32_t>(bare.substr(kSelectRule.size()))
                          : std::nullopt;
  if (!number) {
    return {Bytes(rule)};
  }
  std::vector<Bytes> rules{Bytes(opening)};
  if (const auto database = map_database(*number, user, info)) {
    rules.back() += fmt::format("{}{}", kSelectRule, *database->number);
    if (!database->name.empty()) {  // clients can select it either way
      rules.push_back(fmt::format("{}{}", kSelectRule, database->name));
    }
  }
  rules.back() += closing;
  std::erase(rules, "");
  return rules;
}

// Copying `default` could lock out the target's own clients, so a restriction is only reported.
void UserImport::compare_default(ByteView target_rules) {
  access::User existing;
  access::apply_known(node::catalog(), target_rules, existing);
  if (needs_no_password(existing) && !needs_no_password(*default_)) {
    omissions_.emplace_back(
        "the login of the user default",
        "the source requires a password, and the target does not; set one in the target");
  }
  if (default_->on && !default_->may_do_all() && existing.on &&
      permissions_text(*default_) != permissions_text(existing)) {
    omissions_.emplace_back("the permissions of the user default",
                            "the source restricts this user, and the target has other rules");
  }
}

Result<std::uint64_t> UserImport::write(Target& target, Console& console) const {
  if (default_) {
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
