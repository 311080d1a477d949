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

// A keyspace that cannot be read may have keys.
bool may_have_keys(Target& target, std::uint64_t database) {
  target.select(database);
  Bytes cursor = "0";
  do {
    const auto page = target.call({"SCAN", cursor, "COUNT", "4096"});
    if (!page || !page->elements.at(1).elements.empty()) {
      return true;
    }
    cursor = page->elements.at(0).text;
  } while (cursor != "0");
  return false;
}

// The name of a keyspace with keys that the import does not write to, or an empty string. It has
// its own connection, because a Target stops at its first error.
std::string find_foreign_keyspace(const client::Endpoint& endpoint, const TargetInfo& info,
                                  const std::set<std::uint64_t>& imported) {
  auto target = Target::open(endpoint);
  for (const auto& [number, name] : info.keyspaces) {
    if (!imported.contains(number) && (!target || may_have_keys(*target, number))) {
      return name;
    }
  }
  return {};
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
  UserImport planned;
  for (const auto& user : users) {
    planned.add(user, info);
  }
  const auto existing = target.call({"ACL", "LIST"});
  const auto own = existing.and_then([&](const auto&) { return target.call({"ACL", "WHOAMI"}); });
  if (!own) {
    return std::unexpected(own.error());
  }
  std::map<Bytes, Bytes> present;
  for (const auto& line : existing->elements) {
    ByteView rules = line.text;
    take_until(rules, ' ');
    const Bytes name(take_until(rules, ' '));
    present[name] = rules;
  }
  planned.confine(target.endpoint(), info, imported, present);
  for (const auto& [name, rules] : present) {
    if (name == access::kDefaultUser && planned.default_) {
      planned.compare_default(rules);
    }
    const auto found = planned.users_.find(name);
    if (found == planned.users_.end() || to_text(found->second) == rules) {
      continue;
    }
    if (name == own->text) {
      planned.users_.erase(found);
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

// A user that the target already has with the same rules gains nothing, and stays as it is.
void UserImport::confine(const client::Endpoint& target, const TargetInfo& info,
                         const std::set<std::uint64_t>& imported,
                         const std::map<Bytes, Bytes>& existing) {
  std::optional<std::string> foreign;
  for (auto& [name, user] : users_) {
    if (const auto found = existing.find(name);
        found != existing.end() && found->second == to_text(user)) {
      continue;
    }
    for (auto& selector : user.selectors) {
      if (selector.databases.all && !foreign) {
        foreign = find_foreign_keyspace(target, info, imported);
      }
      if (!selector.databases.all || foreign->empty()) {
        continue;
      }
      selector.databases.all = false;
      for (const auto number : imported) {
        add_database(use_database(number, info), selector.databases);
      }
      omissions_.emplace_back(
          fmt::format("the access of the user {} to all databases", shown(name)),
          fmt::format("the keyspace {} may have other data, so the user has only the imported "
                      "databases; ACL SETUSER can add more with db= or alldbs",
                      *foreign));
    }
  }
}

void UserImport::add(const SourceUser& source, const TargetInfo& info) {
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
  }
  if (source.name == access::kDefaultUser) {
    default_ = std::move(user);
  } else {
    users_[source.name] = std::move(user);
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
  for (const auto& user : users_) {
    const auto rules = to_text(user.second);
    auto request = split_words(rules);
    request.insert(request.begin(), {"ACL", "SETUSER", user.first, "reset"});
    target.send(request, [&](const wire::Reply& reply) {
      reply.is_error() ? console.omit("the user " + shown(user.first), reply.text)
                       : void(++written);
    });
    if (auto drained = target.drain(); !drained) {
      return std::unexpected(std::move(drained.error()));
    }
  }
  return written;
}

}  // namespace kvorum::app::importer
