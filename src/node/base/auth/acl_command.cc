#include "node/base/auth/acl_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "access/catalog.h"
#include "access/password.h"
#include "access/rules.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/command_table.h"
#include "commands/commands.h"
#include "commands/prefixes.h"
#include "commands/rights.h"
#include "commands/subcommands.h"

namespace kvorum::node {
namespace {

constexpr std::int64_t kShownDenials = 10;  // unless ACL LOG is asked for more
constexpr std::int64_t kMostSecretBits = 4096;
constexpr std::int64_t kSecretBits = 256;

constexpr ByteView kAclHelp[] = {
    "ACL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "CAT [<category>]",
    "    List all categories, or the commands of one.",
    "DELUSER <username> [<username> ...]",
    "    Delete users, and close their connections.",
    "DRYRUN <username> <command> [<arg> ...]",
    "    Return whether a user may run a command, without running it.",
    "GENPASS [<bits>]",
    "    Generate a random password, of 256 bits by default.",
    "GETUSER <username>",
    "    Return a user's rules.",
    "LIST",
    "    List all users with their rules.",
    "LOG [<count> | RESET]",
    "    List the recent denials of this node, or clear them.",
    "SETUSER <username> [<rule> ...]",
    "    Create or change a user.",
    "USERS",
    "    List the names of all users.",
    "WHOAMI",
    "    Return the name of this connection's user.",
};

constexpr SubcommandForm kAclForms[] = {{"CAT", 2, 3},
                                        {"DELUSER", 3, kUnlimitedArguments},
                                        {"DRYRUN", 4, kUnlimitedArguments},
                                        {"GENPASS", 2, 3},
                                        {"GETUSER", 3, 3},
                                        {"HELP", 2, 2},
                                        {"LIST", 2, 2},
                                        {"LOG", 2, 3},
                                        {"SAVE", 2, 2},
                                        {"LOAD", 2, 2},
                                        {"USERS", 2, 2},
                                        {"WHOAMI", 2, 2},
                                        {"SETUSER", 3, kUnlimitedArguments}};

// `what` with the word, as an error shows it.
std::string with_word(fmt::format_string<std::string> what, ByteView word) {
  return fmt::format(what, printable(word.substr(0, kShownWord)));
}

Result<void> check_acl(Args args) {
  return check_subcommand(args, kAclForms).transform([](ByteView) {});
}

void reply_words(const std::vector<ByteView>& words, ReplyWriter& reply) {
  reply.array(words.size());
  for (const auto word : words) {
    reply.bulk(word);
  }
}

std::size_t selector_fields(const access::Selector& selector) {
  return selector.databases.all ? 3 : 4;
}

void reply_selector(const access::Selector& selector, ReplyWriter& reply) {
  for (const auto& [name, text] :
       {std::pair("commands", commands_text(selector)), std::pair("keys", keys_text(selector)),
        std::pair("channels", channels_text(selector))}) {
    reply.bulk(name);
    reply.bulk(text);
  }
  if (!selector.databases.all) {
    reply.bulk("databases");
    const bool has_none = selector.databases == access::DatabaseSet{.all = false};
    reply.bulk(has_none ? "" : databases_text(selector.databases));
  }
}

void reply_user(const access::User& user, ReplyWriter& reply) {
  const auto quota = quota_text(user.quota);
  reply.map(3 + selector_fields(user.selectors.front()) + (quota.empty() ? 0 : 1) +
            (user.level ? 1 : 0));
  if (!quota.empty()) {
    reply.bulk("limits");
    reply.bulk(ByteView(quota).substr(1));
  }
  reply.bulk("flags");
  std::vector<ByteView> flags = {user.on ? "on" : "off"};
  if (user.without_password) {
    flags.emplace_back("nopass");
  }
  reply_words(flags, reply);
  reply.bulk("passwords");
  reply_words({user.passwords.begin(), user.passwords.end()}, reply);
  reply_selector(user.selectors.front(), reply);
  reply.bulk("selectors");
  reply.array(user.selectors.size() - 1);
  for (std::size_t i = 1; i < user.selectors.size(); ++i) {
    reply.map(selector_fields(user.selectors[i]));
    reply_selector(user.selectors[i], reply);
  }
  if (user.level) {
    reply.bulk("level");
    reply.bulk(to_string(*user.level));
  }
}

void reply_category(Args args, ReplyWriter& reply) {
  if (args.size() == 2) {
    return reply_words({std::begin(access::kCategoryNames), std::end(access::kCategoryNames)},
                       reply);
  }
  const auto category = access::parse_category(args[2]);
  if (!category) {
    return reply.error({ErrorCode::kGeneric, with_word("Unknown category '{}'", args[2])});
  }
  std::vector<ByteView> names;
  for (const auto& entry : catalog().entries()) {
    if ((entry.categories & bit(*category)) != 0) {
      names.push_back(entry.name);
    }
  }
  reply_words(names, reply);
}

void reply_secret(Args args, ReplyWriter& reply) {
  const auto bits = args.size() == 2 ? kSecretBits : parse_number<std::int64_t>(args[2]);
  if (!bits) {
    return reply.error({ErrorCode::kNotInteger, {}});
  }
  if (*bits < 1 || *bits > kMostSecretBits) {
    return reply.error(
        {ErrorCode::kGeneric,
         fmt::format("ACL GENPASS argument must be the number of bits for the output "
                     "password, a positive number up to {}",
                     kMostSecretBits)});
  }
  reply.bulk(access::draw_secret(static_cast<std::size_t>(*bits)));
}

}  // namespace

void AclCommand::run(const Session& session, Args args, ReplyWriter& reply) {
  if (const auto fits = check_acl(args); !fits) {
    return reply.error(fits.error());
  }
  const auto word = upper(args[1]);
  if (word == "WHOAMI") {
    return reply.bulk(session.login.user->name);
  }
  if (word == "CAT") {
    return reply_category(args, reply);
  }
  if (word == "GENPASS") {
    return reply_secret(args, reply);
  }
  if (word == "DRYRUN") {
    return dry_run(session, args, reply);
  }
  if (word == "LOG") {
    return denial_log(args, reply);
  }
  if (word == "GETUSER") {
    const auto* user = users_.directory().applied().find(args[2]);
    return user == nullptr ? reply.nil() : reply_user(*user, reply);
  }
  if (word == "LIST" || word == "USERS") {
    reply.array(users_.directory().applied().all.size());
    for (const auto& [name, user] : users_.directory().applied().all) {
      reply.bulk(word == "USERS" ? name : fmt::format("user {} {}", name, to_text(user)));
    }
    return;
  }
  if (word == "HELP") {
    reply.array(std::size(kAclHelp));
    for (const auto line : kAclHelp) {
      reply.status(line);
    }
    return;
  }
  reply.error({ErrorCode::kGeneric, "kvorum has no ACL file: users are stored in the cluster"});
}

void AclCommand::dry_run(const Session& session, Args args, ReplyWriter& reply) const {
  const auto* user = users_.directory().applied().find(args[2]);
  if (user == nullptr) {
    return reply.error({ErrorCode::kGeneric, with_word("User '{}' not found", args[2])});
  }
  const auto report = [&](const Denial& denial) {
    denial.reason == Denial::Reason::kNone ? reply.status("OK")
                                           : reply.bulk(denial_text(denial, user->name, true));
  };
  auto asked = args.subspan(3);
  if (const auto* command = access::find_cluster_command(asked)) {
    return report(authorizer_.denial_for(*user, *command));
  }
  if (find_command(asked[0]) == nullptr) {
    return reply.error({ErrorCode::kGeneric, with_word("Command '{}' not found", asked[0])});
  }
  const Invocation call(asked);
  const auto& fits = call.wrappers();
  asked = call.command().args;
  const auto parsed =
      fits ? parse(call.command(), {.value_bytes = runtime_.options().kv.max_value_bytes})
           : Result<Parsed>(std::unexpected(fits.error()));
  if (!parsed) {
    return reply.error(parsed.error());
  }
  report(needs_no_login(parsed->handler)
             ? Denial{}
             : authorizer_.denial_for(*user, session.keyspace, *parsed, asked));
}

void AclCommand::denial_log(Args args, ReplyWriter& reply) {
  if (args.size() == 3 && same_word(args[2], "RESET")) {
    denials_.clear();
    return reply.status("OK");
  }
  const auto most = args.size() == 3 ? parse_number<std::int64_t>(args[2]) : kShownDenials;
  if (!most) {
    return reply.error({ErrorCode::kNotInteger, {}});
  }
  denials_.tell(static_cast<std::size_t>(std::max<std::int64_t>(*most, 0)), runtime_.now().mono,
                reply);
}

}  // namespace kvorum::node
