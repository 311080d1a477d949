#include "commands/rights.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/ascii.h"
#include "base/check.h"
#include "base/shown_text.h"
#include "commands/arguments.h"

namespace kvorum::node {
namespace {

using access::kReads;
using access::kWrites;
static_assert(cmd::kReads == kReads && cmd::kWrites == kWrites &&
              cmd::kReadsWrites == (kReads | kWrites));

// The positions of commands and subcommands in the catalog.
class CatalogLayout {
 public:
  CatalogLayout() : table_(command_table()), subcommands_(table_.size()) {
    for (const auto& spec : table_) {
      rows_.push_back(&spec);
    }
    auto ranked = rows_;
    std::sort(ranked.begin(), ranked.end(), [](const auto* a, const auto* b) {
      return std::pair(a->subcommand_rank, a) < std::pair(b->subcommand_rank, b);
    });
    for (const auto* command : ranked) {
      for (const auto& subcommand : cmd::subcommands_of(*command)) {
        subcommands_[position_of(*command)].push_back(rows_.size());
        rows_.push_back(&subcommand);
      }
    }
  }

  std::span<const CommandSpec* const> rows() const { return rows_; }

  // A subcommand without a row counts as the command itself.
  std::size_t find(const CommandSpec& command, std::span<const ByteView> args) const {
    for (const auto position : subcommands_[position_of(command)]) {
      if (args.size() > 1 &&
          same_word(rows_[position]->name.substr(command.name.size() + 1), args[1])) {
        return position;
      }
    }
    return position_of(command);
  }

 private:
  std::size_t position_of(const CommandSpec& command) const {
    return static_cast<std::size_t>(&command - table_.data());
  }

  std::span<const CommandSpec> table_;
  std::vector<const CommandSpec*> rows_;
  std::vector<std::vector<std::size_t>> subcommands_;
};

const CatalogLayout& catalog_layout() {
  static const CatalogLayout kLayout;
  return kLayout;
}

constexpr ByteView kAllKeys = "*";

// SORT also writes the key after STORE, and reads any key that a pattern expands to. In old
// scripts, the value of an option counts as an option too.
Denial denied_by_sort(const access::Selector& selector, std::span<const ByteView> args,
                      KeyRules rules) {
  for (std::size_t i = 0; i + 1 < args.size(); ++i) {
    const auto value = args[i + 1];
    const bool stores = same_word(args[i], "STORE");
    const bool by = same_word(args[i], "BY");
    const bool gets = same_word(args[i], "GET");
    if (stores && !selector.may_use(value, kWrites)) {
      return {Denial::Reason::kKey, value};
    }
    const bool has_pattern = (by && value.find('*') != ByteView::npos) || (gets && value != "#");
    if (has_pattern && !selector.may_use_all(kReads)) {
      return {Denial::Reason::kKey, kAllKeys, by ? "BY" : "GET"};
    }
    if ((stores || by || gets) && rules == KeyRules::kCurrent) {
      ++i;
    }
  }
  return {};
}

// The first key that the selector does not allow, if any.
Denial denied_key(const access::Selector& selector, const cmd::KeySpecs& specs,
                  const Command& command, std::span<const ByteView> args, KeyRules rules) {
  using Kind = cmd::KeySpec::Kind;
  const bool returns_old =
      command.op == Op::kSet && (command.has(kReturnOld) || command.has(kIfEqual));
  Denial denied;
  std::size_t allowed = 0;
  for (const auto& spec : specs) {
    if (spec.kind == Kind::kNone || denied.reason != Denial::Reason::kNone) {
      break;
    }
    const auto check = [&](ByteView key) {
      if (denied.reason != Denial::Reason::kNone) {
        return;
      }
      if (selector.may_use(key, returns_old ? cmd::kReadsWrites : spec.use)) {
        ++allowed;
      } else {
        denied = {Denial::Reason::kKey, key};
      }
    };
    if (spec.kind == Kind::kOneOrAll && spec.position < args.size()) {
      check(args[spec.position]);
    } else if (spec.kind == Kind::kOneOrAll || spec.kind == Kind::kAll) {
      denied = selector.may_use_all(spec.use) ? Denial() : Denial{Denial::Reason::kKey, kAllKeys};
    } else if (spec.kind == Kind::kSortOptions) {
      denied = denied_by_sort(selector, args.subspan(spec.position), rules);
    } else {
      cmd::visit_keys(spec, key_args(command), check);
    }
  }
  denied.allowed_before = allowed;
  return denied;
}

// The call's `direct_keys` if it has any, and otherwise `in_table`.
cmd::KeySpecs current_keys(const Command& command, const cmd::KeySpecs& in_table) {
  using Kind = cmd::KeySpec::Kind;
  if (!cmd::is_call(command.op)) {
    return in_table;
  }
  const auto& direct = cmd::spec_of_call(command.number).direct_keys;
  if (direct[0].kind == Kind::kNone) {
    return in_table;
  }
  if (direct[0].kind != Kind::kBitField) {
    return direct;
  }
  const auto is_change = [](ByteView word) {
    return same_word(word, "SET") || same_word(word, "INCRBY");
  };
  return std::any_of(command.args.begin() + direct[0].position, command.args.end(), is_change)
             ? in_table
             : cmd::KeySpecs{cmd::key_at(direct[0].position, direct[0].use)};
}

// The first channel that the selector does not allow, if any.
Denial denied_channel(const access::Selector& selector, const Parsed& parsed,
                      std::span<const ByteView> args) {
  const bool patterns = parsed.handler == Handler::kPSubscribe;
  const bool subscribes =
      patterns || parsed.handler == Handler::kSubscribe || parsed.handler == Handler::kSSubscribe;
  const std::size_t count = subscribes ? args.size() - 1 : parsed.spec->has(cmd::kWrite) ? 1 : 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (!selector.may_use_channel(args[i + 1], patterns)) {
      return {.reason = Denial::Reason::kChannel, .object = args[i + 1], .allowed_before = i};
    }
  }
  return {};
}

Denial judge_selectors(const access::User& user, const Parsed& parsed,
                       std::span<const ByteView> args, KeyRules rules, const Selection* selected) {
  const auto& layout = catalog_layout();
  // GEORADIUS is in @read, so with STORE it also needs the permission for GEOSEARCHSTORE.
  const auto place = layout.find(*parsed.spec, args);
  const bool is_radius = parsed.spec->group == Group::kGeo && parsed.command.has(kFromRadius);
  const auto sent = is_radius ? layout.find(*find_command(args[0]), args) : place;
  const auto& row = *layout.rows()[place];
  const auto& in_table =
      row.keys[0].kind != cmd::KeySpec::Kind::kNone ? row.keys : parsed.spec->keys;
  const auto keys =
      rules == KeyRules::kOldScript ? in_table : current_keys(parsed.command, in_table);
  Denial furthest{Denial::Reason::kCommand, row.name};
  for (const auto& selector : user.selectors) {
    if (!selector.may_run(place, args) || (sent != place && !selector.may_run(sent, args))) {
      continue;
    }
    if (const auto database = selected != nullptr
                                  ? missing_database(selector.databases, place, args, *selected)
                                  : std::nullopt) {
      furthest = furthest.reason == Denial::Reason::kCommand
                     ? Denial{Denial::Reason::kDatabase, *database}
                     : furthest;
      continue;
    }
    const auto denial = parsed.spec->has(cmd::kPubSub)
                            ? denied_channel(selector, parsed, args)
                            : denied_key(selector, keys, parsed.command, args, rules);
    if (denial.reason == Denial::Reason::kNone) {
      return {};
    }
    if (furthest.reason == Denial::Reason::kCommand ||
        furthest.reason == Denial::Reason::kDatabase ||
        denial.allowed_before > furthest.allowed_before) {
      furthest = denial;
    }
  }
  return furthest;
}

}  // namespace

access::Categories categories_of(const CommandSpec& spec) {
  access::Categories categories = 0;
  for (auto rest = spec.acl; !rest.empty();) {
    const auto word = rest.substr(0, rest.find(' '));
    const auto category =
        word.starts_with('@') ? access::parse_category(word.substr(1)) : std::nullopt;
    CHECK(category.has_value(), "'{}' has the unknown ACL category '{}'", spec.name, word);
    categories |= access::bit(*category);
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
  }
  return categories;
}

std::span<const CommandSpec* const> catalog_rows() { return catalog_layout().rows(); }

const access::Catalog& catalog() {
  static const access::Catalog kCatalog = [] {
    std::vector<access::Catalog::Entry> entries;
    for (const auto* spec : catalog_rows()) {
      entries.push_back({std::string(spec->name), categories_of(*spec)});
    }
    return access::Catalog(std::move(entries));
  }();
  return kCatalog;
}

std::size_t catalog_place(const CommandSpec& command, std::span<const ByteView> args) {
  return catalog_layout().find(command, args);
}

Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args,
             KeyRules rules) {
  return judge_selectors(user, parsed, args, rules, nullptr);
}

Denial judge(const access::User& user, const Parsed& parsed, std::span<const ByteView> args,
             const Selection& selected) {
  return judge_selectors(user, parsed, args, KeyRules::kCurrent, &selected);
}

std::string denial_text(const Denial& denial, ByteView user, bool names_object) {
  const auto name = printable(user.substr(0, kShownWord));
  const auto object = printable(denial.object.substr(0, kShownWord));
  if (denial.reason == Denial::Reason::kCommand) {
    return fmt::format("User {} has no permissions to run the '{}' command", name, object);
  }
  if (denial.reason == Denial::Reason::kDatabase) {
    const ByteView hint = denial.object == kAllDatabases ? ": the command needs alldbs" : "";
    return names_object ? fmt::format("User {} has no permissions to access database {}{}", name,
                                      object, hint)
                        : fmt::format("No permissions to access database{}", hint);
  }
  const ByteView kind = denial.reason == Denial::Reason::kKey ? "key" : "channel";
  return names_object
             ? fmt::format("User {} has no permissions to access the '{}' {}", name, object, kind)
             : fmt::format("No permissions to access a {}", kind);
}

Error denial_error(const Denial& denial, ByteView user, ByteView context) {
  if (!denial.sort_option.empty()) {
    return {ErrorCode::kGeneric,
            fmt::format("{} option of SORT denied due to insufficient ACL permissions.",
                        denial.sort_option)};
  }
  return {ErrorCode::kNoPerm, fmt::format("{}{}", context, denial_text(denial, user, false))};
}

}  // namespace kvorum::node
