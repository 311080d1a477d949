#include "access/rules.h"

#include <algorithm>
#include <map>
#include <utility>

#include "access/absent_commands.h"
#include "access/indexed_list.h"
#include "access/password.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "base/units.h"
#include "base/words.h"

namespace kvorum::access {
namespace {

constexpr ByteView kBlanks{" \t\n\v\f\r\0", 7};
constexpr std::uint8_t kBoth = kReads | kWrites;
constexpr std::size_t kShownRule = 128;  // bytes of one that an error repeats

// Rules that say `name=number`.
constexpr struct {
  ByteView name;
  std::uint64_t Quota::* bound;
} kQuotas[] = {{"max-connections", &Quota::connections},
               {"max-commands", &Quota::commands},
               {"max-unread", &Quota::unread}};

Result<void> bad_syntax() { return fail(ErrorCode::kSyntax, "Syntax error"); }

Result<void> read_quota(ByteView rule, Quota& quota) {
  const auto equals = std::min(rule.find('='), rule.size());
  for (const auto& [name, bound] : kQuotas) {
    if (!same_word(rule.substr(0, equals), name)) {
      continue;
    }
    const auto value = rule.substr(equals).substr(equals < rule.size());
    if (bound == &Quota::unread) {
      return parse_size(value, {.max = UINT64_MAX}).transform([&quota](std::uint64_t bytes) {
        quota.unread = bytes;
      });
    }
    if (const auto number = parse_number<std::uint64_t>(value)) {
      quota.*bound = *number;
      return {};
    }
  }
  return bad_syntax();
}

bool allows_all_keys(const KeyPattern& pattern) {
  return pattern.text == "*" && pattern.rights == kBoth;
}

// A selector while rules are applied to it. No rule takes time in proportion to the earlier ones.
struct SelectorDraft {
  explicit SelectorDraft(Selector from = {})
      : selector(std::move(from)), channels(selector.channels) {
    for (const auto& rule : selector.command_rules) {
      command_rules.add(ByteView(rule).substr(1), rule);
    }
    for (std::size_t i = 0; i < selector.keys.size(); ++i) {
      key_positions.emplace(selector.keys[i].text, i);
    }
  }

  void clear_keys() {
    selector.keys.clear();
    key_positions.clear();
  }

  KeyPattern& key_pattern(ByteView text) {
    const auto [at, is_new] = key_positions.try_emplace(Bytes(text), selector.keys.size());
    if (is_new) {
      selector.keys.push_back({Bytes(text), 0, kv::Glob(text)});
    }
    return selector.keys[at->second];
  }

  void allow_all_keys() {
    clear_keys();
    key_pattern("*").rights = kBoth;
  }

  void set_all_commands(bool allowed) {
    allowed ? selector.commands.set() : selector.commands.reset();
    selector.first_arguments.clear();
    command_rules = IndexedList();
    command_rules.add("@all", allowed ? "+@all" : "-@all");
  }

  void forget_first_arguments(const Commands& commands) {
    auto& all = selector.first_arguments;
    for (auto at = all.begin(); at != all.end();) {
      const auto next = all.lower_bound({at->first + 1, {}});
      at = commands[at->first] ? all.erase(at, next) : next;
    }
  }

  Selector finish() {
    selector.channels = channels.items();
    selector.command_rules = command_rules.items();
    return std::move(selector);
  }

  Selector selector;
  IndexedList channels;
  IndexedList command_rules;  // named without their sign
  std::map<Bytes, std::size_t> key_positions;
};

// The same for a user, with the first selector.
struct UserDraft {
  explicit UserDraft(User from)
      : user(std::move(from)), passwords(user.passwords), own(std::move(user.selectors.front())) {}

  User finish() {
    user.passwords = passwords.items();
    user.selectors.front() = own.finish();
    return std::move(user);
  }

  User user;
  IndexedList passwords;
  SelectorDraft own;
};

// One rule after another, of one user.
class RuleReader {
 public:
  // `strict`: a command or category that is not known is an error.
  RuleReader(const Catalog& catalog, bool strict) : catalog_(catalog), strict_(strict) {}

  Result<void> read(ByteView rule, UserDraft& draft) const {
    auto& user = draft.user;
    if (rule.starts_with('(') && rule.ends_with(')')) {
      return read_selector(rule.substr(1, rule.size() - 2), user);
    }
    if (same_word(rule, "on") || same_word(rule, "off")) {
      user.on = rule.size() == 2;
    } else if (same_word(rule, "nopass") || same_word(rule, "resetpass")) {
      draft.passwords = IndexedList();
      user.without_password = same_word(rule, "nopass");
    } else if (same_word(rule, "reset")) {
      User fresh;
      fresh.name = std::move(user.name);
      draft = UserDraft(std::move(fresh));
    } else if (same_word(rule, "clearselectors")) {
      user.selectors.resize(1);
    } else if (same_word(rule, "sanitize-payload") || same_word(rule, "skip-sanitize-payload")) {
      return {};  // of RESTORE in Redis
    } else if (same_word(rule.substr(0, kQuotaWord.size()), kQuotaWord)) {
      return read_quota(rule, user.quota);
    } else if (same_word(rule.substr(0, kLevelWord.size()), kLevelWord)) {
      return read_level(rule.substr(kLevelWord.size()), user);
    } else if (!rule.empty() && ByteView("><#!").find(rule[0]) != ByteView::npos) {
      return read_password(rule[0], rule.substr(1), draft);
    } else {
      return read_for(rule, draft.own);
    }
    return {};
  }

 private:
  static constexpr ByteView kQuotaWord = "max-";
  static constexpr ByteView kLevelWord = "level=";
  static constexpr ByteView kDatabasesWord = "db=";

  static Result<void> read_level(ByteView name, User& user) {
    if (same_word(name, "default")) {
      user.level.reset();
      return {};
    }
    return parse_level(name).transform([&user](const Level& level) { user.level = level; });
  }

  static Result<void> read_password(char sign, ByteView text, UserDraft& draft) {
    const bool hashed = sign == '#' || sign == '!';
    if (hashed && !is_hash(text)) {
      return fail(ErrorCode::kGeneric,
                  "The password hash must be exactly 64 characters and contain only lowercase "
                  "hexadecimal characters");
    }
    const auto hash = hashed ? Bytes(text) : hash_password(text);
    if (sign == '>' || sign == '#') {
      draft.passwords.add(hash, hash);
      draft.user.without_password = false;
      return {};
    }
    if (!draft.passwords.remove(hash)) {
      return fail(ErrorCode::kGeneric,
                  "The password you are trying to remove from the user does not exist");
    }
    return {};
  }

  Result<void> read_selector(ByteView rules, User& user) const {
    SelectorDraft selector;
    while (!rules.empty()) {
      const auto end = rules.find(' ');
      const auto rule = rules.substr(0, end);
      rules = end == ByteView::npos ? ByteView() : rules.substr(end + 1);
      if (rule.empty()) {
        continue;
      }
      // Its text would end there when it is read again.
      auto read = rule.ends_with(')') ? bad_syntax() : read_for(rule, selector);
      if (!read) {
        return read;
      }
    }
    user.selectors.push_back(selector.finish());
    return {};
  }

  Result<void> read_for(ByteView rule, SelectorDraft& draft) const {
    if (same_word(rule, "allkeys") || rule == "~*") {
      draft.allow_all_keys();
    } else if (same_word(rule, "resetkeys")) {
      draft.clear_keys();
    } else if (same_word(rule, "allchannels") || rule == "&*") {
      draft.channels = IndexedList({Bytes("*")});
    } else if (same_word(rule, "resetchannels")) {
      draft.channels = IndexedList();
    } else if (same_word(rule, "allcommands") || same_word(rule, "+@all")) {
      draft.set_all_commands(true);
    } else if (same_word(rule, "nocommands") || same_word(rule, "-@all")) {
      draft.set_all_commands(false);
    } else if (same_word(rule, "alldbs")) {
      draft.selector.databases = {};
    } else if (same_word(rule, "resetdbs")) {
      draft.selector.databases = {.all = false};
    } else if (same_word(rule.substr(0, kDatabasesWord.size()), kDatabasesWord)) {
      return parse_databases(rule.substr(kDatabasesWord.size()))
          .transform([&draft](DatabaseSet set) { draft.selector.databases = std::move(set); });
    } else if (rule.starts_with('~') || rule.starts_with('%')) {
      return read_keys(rule, draft);
    } else if (rule.starts_with('&')) {
      return read_channels(rule.substr(1), draft.channels);
    } else if (rule.starts_with('+') || rule.starts_with('-')) {
      return read_commands(rule, draft);
    } else {
      return bad_syntax();
    }
    return {};
  }

  static Result<void> read_keys(ByteView rule, SelectorDraft& draft) {
    const auto tilde = rule.find('~');
    std::uint8_t rights = rule[0] == '~' ? kBoth : 0;
    for (const char c : rule.substr(0, tilde == ByteView::npos ? 0 : tilde)) {
      const std::uint8_t right = lower(c) == 'r'   ? kReads
                                 : lower(c) == 'w' ? kWrites
                                                   : std::uint8_t{0};
      if (c != '%' && right == 0) {
        return bad_syntax();
      }
      rights |= right;
    }
    const auto pattern = rule.substr(tilde + 1);
    if (rights == 0 || tilde == ByteView::npos || pattern.find_first_of(kBlanks) != pattern.npos) {
      return bad_syntax();
    }
    if (const auto& keys = draft.selector.keys; keys.size() == 1 && allows_all_keys(keys[0])) {
      return fail(ErrorCode::kGeneric,
                  "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and "
                  "does not have any effect. Try 'resetkeys' to start with an empty list of "
                  "patterns");
    }
    auto& known = draft.key_pattern(pattern);
    known.rights |= rights;
    if (allows_all_keys(known)) {
      draft.allow_all_keys();
    }
    return {};
  }

  static Result<void> read_channels(ByteView pattern, IndexedList& channels) {
    if (pattern.find_first_of(kBlanks) != ByteView::npos) {
      return bad_syntax();
    }
    if (channels.size() == 1 && channels.contains("*")) {
      return fail(ErrorCode::kGeneric,
                  "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid "
                  "and does not have any effect. Try 'resetchannels' to start with an empty list "
                  "of channels");
    }
    channels.add(pattern, pattern);
    return {};
  }

  // Returns false unless the rule is +command|argument, for a command without subcommands.
  bool allow_first_argument(ByteView rule, Selector& selector) const {
    const auto bar = rule.find('|');
    const auto command = catalog_.named(rule.substr(1, bar - 1)).value_or(Commands());
    if (rule[0] != '+' || bar >= rule.size() - 1 || bar != rule.rfind('|') ||
        command.count() != 1) {
      return false;
    }
    for (std::size_t place = 0; place < command.size(); ++place) {
      if (command[place]) {
        selector.first_arguments.emplace(place, lower(rule.substr(bar + 1)));
      }
    }
    return true;
  }

  // USAGE has no entry of its own, because logged scripts name it by that of MEMORY. That entry is
  // returned without those of the other subcommands.
  Commands memory_usage() const {
    Commands commands;
    const auto entries = catalog_.entries();
    for (std::size_t place = 0; place < entries.size(); ++place) {
      commands[place] = entries[place].name == "memory";
    }
    return commands;
  }

  Result<void> read_commands(ByteView rule, SelectorDraft& draft) const {
    auto& selector = draft.selector;
    const auto name = rule.substr(1);
    std::optional<Commands> commands;
    if (name.starts_with('@')) {
      const auto category = parse_category(name.substr(1));
      commands = category ? std::optional(catalog_.in(*category)) : std::nullopt;
    } else if (same_word(name, "memory|usage")) {
      commands = memory_usage();
    } else {
      commands = catalog_.named(name);
      if (commands && same_word(name, "scan")) {  // both reveal the names of all keys
        *commands |= catalog_.named("kv.range").value_or(Commands());
      }
    }
    if (!commands &&
        (name.find_first_of(kBlanks) != ByteView::npos ||
         !(is_absent_command(name) || allow_first_argument(rule, selector) || !strict_))) {
      const auto parent = name.substr(0, name.rfind('|'));
      if (rule[0] == '+' && parent.find('|') != ByteView::npos && catalog_.named(parent)) {
        return fail(ErrorCode::kGeneric, "Allowing first-arg of a subcommand is not supported");
      }
      return fail(ErrorCode::kGeneric, "Unknown command or category name in ACL");
    }
    if (commands) {
      selector.commands =
          rule[0] == '+' ? selector.commands | *commands : selector.commands & ~*commands;
      draft.forget_first_arguments(*commands);
    }
    // What the same name, or a part of it, said before is void.
    const auto subject = lower(name);
    draft.command_rules.remove(subject);
    draft.command_rules.remove_with_prefix(subject + '|');
    draft.command_rules.add(subject, lower(rule));
    return {};
  }

  const Catalog& catalog_;
  bool strict_;
};

// Up to where a password may stand, or what was meant as one.
std::string shown(ByteView rule) {
  std::size_t end = 0;
  while (end < rule.size() && (ByteView("><#!").find(rule[end]) == ByteView::npos ||
                               (end > 0 && rule[end - 1] != ' ' && rule[end - 1] != '('))) {
    ++end;
  }
  return printable(rule.substr(0, std::min(end, kShownRule))) +
         (end < rule.size() ? rule[end] + std::string("...") : "");
}

// A selector may have come as several words; they are one rule.
Result<std::vector<Bytes>> join_selectors(std::span<const ByteView> words) {
  std::vector<Bytes> rules;
  bool inside = false;
  for (const auto word : words) {
    if (inside) {
      rules.back().append(" ").append(word);
    } else {
      rules.emplace_back(word);
    }
    inside = (inside || word.starts_with('(')) && !word.ends_with(')');
  }
  if (inside) {
    return fail(ErrorCode::kGeneric, "Unmatched parenthesis in acl selector starting at '{}'.",
                shown(ByteView(rules.back()).substr(0, rules.back().find(' '))));
  }
  return rules;
}

std::string joined(const std::vector<Bytes>& words, ByteView before = {}) {
  std::string out;
  for (const auto& word : words) {
    out.append(out.empty() ? "" : " ").append(before).append(word);
  }
  return out;
}

std::string selector_text(const Selector& selector) {
  auto text = keys_text(selector);
  text += text.empty() ? "" : " ";
  const bool all_channels = selector.channels == std::vector<Bytes>{"*"};
  text += all_channels ? "" : selector.channels.empty() ? "resetchannels" : "resetchannels ";
  text += channels_text(selector);
  text += selector.databases.all ? "" : " " + databases_text(selector.databases);
  return text + " " + commands_text(selector);
}

}  // namespace

bool Selector::may_run(std::size_t place, std::span<const ByteView> args) const {
  return commands[place] || std::ranges::any_of(first_arguments, [&](const auto& one) {
           return one.first == place && args.size() > 1 && same_word(args[1], one.second);
         });
}

bool Selector::may_use(ByteView key, std::uint8_t rights) const {
  for (const auto& one : keys) {
    if ((one.rights & rights) == rights && one.glob.matches(key)) {
      return true;
    }
  }
  return false;
}

bool Selector::may_use_all(std::uint8_t rights) const {
  return std::any_of(keys.begin(), keys.end(), [rights](const KeyPattern& one) {
    return (one.rights & rights) == rights && one.text == "*";
  });
}

bool Selector::may_use_channel(ByteView name, bool is_pattern) const {
  return may_use_all_channels() ||
         std::any_of(channels.begin(), channels.end(), [&](const Bytes& rule) {
           return is_pattern ? rule == name : kv::Glob(rule).matches(name);
         });
}

bool User::may_do_all() const {
  const auto& own = selectors.front();
  return own.commands.all() && own.may_use_all(kBoth) && own.databases.all;
}

bool User::has_database_rules() const {
  return std::ranges::any_of(selectors, [](const Selector& one) { return !one.databases.all; });
}

Result<void> check_user_name(ByteView name) {
  return name.find_first_of(kBlanks) == ByteView::npos && !name.empty()
             ? Result<void>()
             : fail(ErrorCode::kGeneric, "Usernames can't contain spaces or null characters");
}

Result<void> apply(const Catalog& catalog, std::span<const ByteView> rules, User& user) {
  const auto joined_rules = join_selectors(rules);
  if (!joined_rules) {
    return std::unexpected(joined_rules.error());
  }
  const RuleReader reader(catalog, true);
  UserDraft changed(user);
  for (const auto& rule : *joined_rules) {
    if (const auto read = reader.read(rule, changed); !read) {
      return fail(ErrorCode::kGeneric, "Error in ACL SETUSER modifier '{}': {}", shown(rule),
                  read.error().detail);
    }
  }
  user = changed.finish();
  return {};
}

std::string commands_text(const Selector& selector) { return joined(selector.command_rules); }

std::string keys_text(const Selector& selector) {
  std::vector<Bytes> words;
  for (const auto& one : selector.keys) {
    words.push_back((one.rights == kBoth ? "~" : one.rights == kReads ? "%R~" : "%W~") + one.text);
  }
  return joined(words);
}

std::string channels_text(const Selector& selector) { return joined(selector.channels, "&"); }

Result<Quota> parse_quota(ByteView rules) {
  Quota quota;
  for (const auto rule : split_words(rules)) {
    if (auto read = read_quota(rule, quota); !read) {
      return std::unexpected(std::move(read.error()));
    }
  }
  return quota;
}

std::string quota_text(const Quota& quota) {
  std::string text;
  for (const auto& [name, bound] : kQuotas) {
    text += quota.*bound == 0 ? "" : fmt::format(" {}={}", name, quota.*bound);
  }
  return text;
}

std::string to_text(const User& user) {
  std::string text = user.on ? "on" : "off";
  text += user.without_password ? " nopass" : "";
  text += user.passwords.empty() ? "" : " " + joined(user.passwords, "#");
  text += quota_text(user.quota);
  text += user.level ? " level=" + to_string(*user.level) : "";
  text += " " + selector_text(user.selectors.front());
  for (std::size_t i = 1; i < user.selectors.size(); ++i) {
    text += " (" + selector_text(user.selectors[i]) + ")";
  }
  return text;
}

void apply_known(const Catalog& catalog, ByteView text, User& user) {
  const RuleReader reader(catalog, false);
  const auto rules = join_selectors(split_words(text));
  UserDraft draft(std::move(user));
  for (const auto& rule : rules.value_or(std::vector<Bytes>())) {
    static_cast<void>(reader.read(rule, draft));  // what this program would not have written
  }
  user = draft.finish();
}

}  // namespace kvorum::access
