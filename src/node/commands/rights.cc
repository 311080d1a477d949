#include "node/commands/rights.h"

#include <array>
#include <functional>
#include <vector>

#include "base/ascii.h"

namespace kvorum::node {
namespace {

using access::bit;
using access::Category;
using access::kReads;
using access::kWrites;
constexpr std::uint8_t kTakes = kReads | kWrites;

constexpr auto kAdminOnly =
    bit(Category::kAdmin) | bit(Category::kSlow) | bit(Category::kDangerous);
constexpr auto kAnyone = bit(Category::kSlow);
constexpr auto kOwnConnection = bit(Category::kSlow) | bit(Category::kConnection);
constexpr auto kOfScripts = bit(Category::kSlow) | bit(Category::kScripting);
constexpr auto kLooksAtKeys =
    bit(Category::kKeyspace) | bit(Category::kRead) | bit(Category::kSlow);

// Where group and traits of the table do not tell them as Redis has them.
constexpr struct {
  ByteView name;
  access::Categories categories;
} kOwnCategories[] = {
    {"acl", kAnyone},
    {"client", kAnyone},
    {"slowlog", kAnyone},
    {"latency", kAnyone},
    {"config", kAnyone},
    {"object", kAnyone},
    {"function", kAnyone},
    {"script", kAnyone},
    {"memory", kAnyone},
    {"kv.keyspace", kAnyone},
    {"command", kOwnConnection},
    {"multi", bit(Category::kFast) | bit(Category::kTransaction)},
    {"exec", bit(Category::kSlow) | bit(Category::kTransaction)},
    {"discard", bit(Category::kFast) | bit(Category::kTransaction)},
    {"watch", bit(Category::kFast) | bit(Category::kTransaction)},
    {"unwatch", bit(Category::kFast) | bit(Category::kTransaction)},
    {"sort", bit(Category::kWrite) | bit(Category::kSet) | bit(Category::kSortedSet) |
                 bit(Category::kList) | bit(Category::kSlow) | bit(Category::kDangerous)},
    {"sort_ro", bit(Category::kRead) | bit(Category::kSet) | bit(Category::kSortedSet) |
                    bit(Category::kList) | bit(Category::kSlow) | bit(Category::kDangerous)},
    {"restore", bit(Category::kKeyspace) | bit(Category::kWrite) | bit(Category::kSlow) |
                    bit(Category::kDangerous)},
    {"keys", kLooksAtKeys | bit(Category::kDangerous)},
    {"kv.dump", kLooksAtKeys | bit(Category::kDangerous)},
    {"kv.digest", kLooksAtKeys | bit(Category::kDangerous)},
    {"kv.conflicts", kLooksAtKeys},
    {"info", bit(Category::kSlow) | bit(Category::kDangerous)},
    {"kv.ready", bit(Category::kFast) | bit(Category::kConnection)},
    {"kv.status", bit(Category::kSlow) | bit(Category::kDangerous)},
    {"kv.send", kAdminOnly},
    {"dbsize", bit(Category::kKeyspace) | bit(Category::kRead) | bit(Category::kFast)},
    {"flushdb", bit(Category::kKeyspace) | bit(Category::kWrite) | bit(Category::kSlow) |
                    bit(Category::kDangerous)},
    {"flushall", bit(Category::kKeyspace) | bit(Category::kWrite) | bit(Category::kSlow) |
                     bit(Category::kDangerous)},
    {"kv.cas", bit(Category::kString) | bit(Category::kWrite) | bit(Category::kFast)},
    {"kv.search", bit(Category::kKeyspace) | bit(Category::kRead) | bit(Category::kFast)},
    {"kv.where", bit(Category::kKeyspace) | bit(Category::kRead) | bit(Category::kFast)},
    {"kv.once", bit(Category::kWrite) | bit(Category::kFast)},
    {"kv.at", kOwnConnection},
    {"kv.context", kOwnConnection},
    {"kv.if", kOwnConnection},
    {"kv.level", kOwnConnection},
    {"kv.receipt", kOwnConnection},
    {"kv.session", kOwnConnection},
};

// Behind the name of their command and a '|'. What is not here counts as the command itself.
constexpr struct {
  ByteView command;
  ByteView name;
  access::Categories categories;
} kSubcommands[] = {
    {"acl", "cat", kAnyone},
    {"acl", "deluser", kAdminOnly},
    {"acl", "dryrun", kAdminOnly},
    {"acl", "genpass", kAnyone},
    {"acl", "getuser", kAdminOnly},
    {"acl", "help", kAnyone},
    {"acl", "list", kAdminOnly},
    {"acl", "log", kAdminOnly},
    {"acl", "setuser", kAdminOnly},
    {"acl", "users", kAdminOnly},
    {"acl", "whoami", kAnyone},
    {"client", "getname", kOwnConnection},
    {"client", "help", kOwnConnection},
    {"client", "id", kOwnConnection},
    {"client", "info", kOwnConnection},
    {"client", "kill", kAdminOnly | bit(Category::kConnection)},
    {"client", "list", kAdminOnly | bit(Category::kConnection)},
    {"client", "no-evict", kAdminOnly | bit(Category::kConnection)},
    {"client", "no-touch", kOwnConnection},
    {"client", "setinfo", kOwnConnection},
    {"client", "setname", kOwnConnection},
    {"client", "unblock", kAdminOnly | bit(Category::kConnection)},
    {"command", "count", kOwnConnection},
    {"command", "docs", kOwnConnection},
    {"command", "getkeys", kOwnConnection},
    {"command", "help", kOwnConnection},
    {"command", "info", kOwnConnection},
    {"command", "list", kOwnConnection},
    {"config", "get", kAdminOnly},
    {"config", "resetstat", kAdminOnly},
    {"config", "set", kAdminOnly},
    {"latency", "doctor", kAdminOnly},
    {"latency", "help", kAnyone},
    {"latency", "histogram", kAdminOnly},
    {"latency", "history", kAdminOnly},
    {"latency", "latest", kAdminOnly},
    {"latency", "reset", kAdminOnly},
    {"slowlog", "get", kAdminOnly},
    {"slowlog", "help", kAnyone},
    {"slowlog", "len", kAdminOnly},
    {"slowlog", "reset", kAdminOnly},
    {"object", "encoding", kLooksAtKeys},
    {"object", "freq", kLooksAtKeys},
    {"object", "idletime", kLooksAtKeys},
    {"object", "refcount", kLooksAtKeys},
    {"script", "exists", kOfScripts},
    {"script", "flush", kOfScripts},
    {"script", "kill", kOfScripts},
    {"script", "load", kOfScripts},
    {"function", "delete", kOfScripts | bit(Category::kWrite)},
    {"function", "flush", kOfScripts | bit(Category::kWrite)},
    {"function", "kill", kOfScripts},
    {"function", "list", kOfScripts},
    {"function", "load", kOfScripts | bit(Category::kWrite)},
    {"kv.keyspace", "create", kAdminOnly},
    {"kv.keyspace", "describe", kAnyone},
    {"kv.keyspace", "drop", kAdminOnly},
    {"kv.keyspace", "list", kAnyone},
};

// What a command does with its first key, and with the others.
struct KeyUse {
  std::uint8_t first = kTakes;
  std::uint8_t others = kTakes;
};

// Of others: a read reads, and a write may do both.
constexpr struct {
  KeyUse use;
  ByteView names;  // between blanks
} kKeyUses[] = {
    {{0, 0},
     " exists hexists hlen hstrlen llen object scard sismember strlen touch type watch zcard "},
    {{kWrites, kWrites},
     " append del expire expireat hdel hmset hset hsetnx linsert lpush lpushx lrem lset ltrim mset "
     "msetnx persist pexpire pexpireat psetex rpush rpushx sadd set setex setnx setrange srem "
     "unlink zadd zrem zremrangebylex zremrangebyrank zremrangebyscore "},
    {{kWrites, kReads},
     " sdiffstore sinterstore sunionstore zdiffstore zinterstore zrangestore zunionstore "},
    {{kTakes, kWrites}, " lmove rename renamenx rpoplpush smove "},
    {{kReads, kWrites}, " copy "},
};

constexpr ByteView kOnBits = " setbit getbit bitcount bitpos bitop bitfield bitfield_ro ";
constexpr ByteView kOnCounts = " pfadd pfcount pfmerge ";

bool is_among(ByteView name, ByteView list) {
  return list.find(' ' + std::string(name) + ' ') != ByteView::npos;
}

struct Rights {
  KeyUse keys;
  std::size_t place = 0;             // in the catalog
  std::size_t first_subcommand = 0;  // there; none: 0
  std::size_t subcommands = 0;
};

std::vector<Rights> make_rights() {
  std::vector<Rights> all;
  for (const auto& spec : command_table()) {
    Rights rights;
    rights.place = all.size();
    if ((spec.traits & trait::kReadOnly) != 0) {
      rights.keys = {kReads, kReads};
    }
    for (const auto& [use, list] : kKeyUses) {
      rights.keys = is_among(spec.name, list) ? use : rights.keys;
    }
    for (std::size_t i = 0; i < std::size(kSubcommands); ++i) {
      if (kSubcommands[i].command == spec.name) {
        rights.first_subcommand =
            rights.subcommands == 0 ? command_table().size() + i : rights.first_subcommand;
        ++rights.subcommands;
      }
    }
    all.push_back(rights);
  }
  return all;
}

const Rights& rights_of(const CommandSpec& spec) {
  static const auto kRights = make_rights();
  return kRights[static_cast<std::size_t>(&spec - command_table().data())];
}

// In the catalog.
std::size_t catalog_place(const Rights& rights, std::span<const ByteView> args) {
  for (std::size_t i = 0; args.size() > 1 && i < rights.subcommands; ++i) {
    const auto place = rights.first_subcommand + i;
    if (same_word(kSubcommands[place - command_table().size()].name, args[1])) {
      return place;
    }
  }
  return rights.place;
}

constexpr ByteView kAllKeys = "*";

// SORT also reads keys that it makes of values, and writes one that an option names. A word counts
// as an option wherever it stands.
const ByteView* denied_by_sort(const access::Selector& selector, const Command& command) {
  const auto& args = command.args;
  if (!selector.may_use(args[0], kReads)) {
    return args.data();
  }
  for (std::size_t i = 1; i + 1 < args.size(); ++i) {
    const auto& next = args[i + 1];
    if (same_word(args[i], "STORE") && !selector.may_use(next, kWrites)) {
      return &next;
    }
    const bool roams = (same_word(args[i], "BY") && next.find('*') != ByteView::npos) ||
                       (same_word(args[i], "GET") && next != "#");
    if (roams && !selector.may_use_all(kReads)) {
      return &kAllKeys;
    }
  }
  return nullptr;
}

// The first key that the selector does not allow so; null: it allows them all.
const ByteView* denied_key(const access::Selector& selector, const Parsed& parsed, KeyUse use,
                           std::span<const ByteView> args) {
  const auto& command = parsed.command;
  if (parsed.verb == Verb::kKvConflicts && args.size() > 1) {
    return selector.may_use(args[1], kReads) ? nullptr : &args[1];
  }
  if (command.op == Op::kDump || command.op == Op::kFlush || parsed.verb == Verb::kKvConflicts) {
    return selector.may_use_all(command.op == Op::kFlush ? kWrites : kReads) ? nullptr : &kAllKeys;
  }
  // A library does its work for others, with their rights.
  if (command.op == Op::kLoadLibrary || command.op == Op::kDropLibraries) {
    return selector.may_use_all(kTakes) ? nullptr : &kAllKeys;
  }
  if (finds_keys(command) && !is_script(command)) {
    return denied_by_sort(selector, command);
  }
  if (command.op == Op::kSet && command.has(kReturnOld)) {
    use = {};
  }
  const ByteView* denied = nullptr;
  bool first = true;
  const auto look = [&](const ByteView& key) {
    const bool may = selector.may_use(key, first ? use.first : use.others);
    denied = may || denied != nullptr ? denied : &key;
    first = false;
  };
  each_key(command, std::ref(look));  // a copy would cost more than a look
  return denied;
}

}  // namespace

access::Categories categories_of(const CommandSpec& spec) {
  for (const auto& [name, categories] : kOwnCategories) {
    if (name == spec.name) {
      return categories;
    }
  }
  const auto has = [&spec](std::uint8_t trait) { return (spec.traits & trait) != 0; };
  auto categories = bit(has(trait::kFast) ? Category::kFast : Category::kSlow);
  categories |= has(trait::kWrite) ? bit(Category::kWrite) : 0;
  categories |= has(trait::kReadOnly) ? bit(Category::kRead) : 0;
  categories |= has(trait::kAdmin) ? kAdminOnly : 0;
  switch (spec.group) {
    case Group::kString:
      return categories | bit(is_among(spec.name, kOnBits)     ? Category::kBitmap
                              : is_among(spec.name, kOnCounts) ? Category::kHyperLogLog
                                                               : Category::kString);
    case Group::kGeo:
      return categories | bit(Category::kGeo);
    case Group::kScript:
      return bit(Category::kSlow) | bit(Category::kScripting);
    case Group::kHash:
      return categories | bit(Category::kHash);
    case Group::kSet:
      return categories | bit(Category::kSet);
    case Group::kList:
      return categories | bit(Category::kList);
    case Group::kZset:
      return categories | bit(Category::kSortedSet);
    case Group::kGeneric:
      return categories | bit(Category::kKeyspace);
    case Group::kConnection:
      return categories | bit(Category::kConnection);
    default:
      return categories;
  }
}

const access::Catalog& catalog() {
  static const access::Catalog kCatalog = [] {
    std::vector<access::Catalog::Entry> entries;
    for (const auto& spec : command_table()) {
      entries.push_back({std::string(spec.name), categories_of(spec)});
    }
    for (const auto& [command, name, categories] : kSubcommands) {
      entries.push_back({fmt::format("{}|{}", command, name), categories});
    }
    return access::Catalog(std::move(entries));
  }();
  return kCatalog;
}

Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args) {
  const auto& rights = rights_of(*parsed.spec);
  const auto place = catalog_place(rights, args);
  const ByteView* denied = nullptr;
  for (const auto& selector : user.selectors) {
    if (!selector.commands[place]) {
      continue;
    }
    const auto* key = denied_key(selector, parsed, rights.keys, args);
    if (key == nullptr) {
      return {};
    }
    denied = denied == nullptr ? key : denied;
  }
  return denied != nullptr ? Denial{Denial::Reason::kKey, *denied}
                           : Denial{Denial::Reason::kCommand, catalog().entries()[place].name};
}

}  // namespace kvorum::node
