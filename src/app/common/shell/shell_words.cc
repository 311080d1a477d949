#include "app/common/shell/shell_words.h"

#include <algorithm>
#include <iterator>

#include "base/ascii.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

constexpr std::size_t kMaxWords = 1000;

constexpr WordSpec kWords[] = {
    {Word::kGet, "get", "key [level]", "Returns the value of a key", 1, 2},
    {Word::kPut, "put", "key value [level]", "Sets a key, whether or not it exists", 2, 3},
    {Word::kInsert, "insert", "key value [level]", "Sets a key that does not exist", 2, 3},
    {Word::kUpdate, "update", "key value [level]", "Sets a key that exists", 2, 3},
    {Word::kDelete, "delete", "key [level]", "Deletes a key that exists", 1, 2},
    {Word::kShowAll, "show-all", "", "Lists the pairs that this node holds", 0, 0},
    {Word::kSearch, "search", "key", "Compares a key on all its replicas (KV.SEARCH)", 1, 1},
    {Word::kWhere, "where", "key", "Shows the nodes that store a key (KV.WHERE)", 1, 1},
    {Word::kDump, "dump", "", "Lists this node's keys with their versions (KV.DUMP)", 0, 0},
    {Word::kDelay, "delay", "milliseconds", "Waits before running the next command", 1, 1},
    {Word::kSend, "send", "node text", "Writes a message to a node's log (KV.SEND)", 2, kMaxWords},
    {Word::kBcast, "bcast", "text", "Writes a message to the log of every node", 1, kMaxWords},
};

constexpr std::int64_t kLongestDelayMs = std::int64_t{24} * 3600 * 1000;

std::unexpected<Error> usage(const WordSpec& spec) {
  return fail(ErrorCode::kGeneric, "usage: {}{}{}", spec.name, spec.syntax.empty() ? "" : " ",
              spec.syntax);
}

using Words = std::vector<Bytes>;

Words at_level(const Bytes& level, Words command) {
  if (!level.empty()) {
    command.insert(command.begin(), {"KV.AT", level});
  }
  return command;
}

void plan_data(Plan& plan, const Bytes& value, const Bytes& level) {
  const auto& key = plan.key;
  plan.check = at_level(level, {"EXISTS", key});
  plan.unchecked = at_level(level, {"SET", key, value});
  switch (plan.word) {
    case Word::kGet:
      plan.command = at_level(level, {"GET", key});
      break;
    case Word::kInsert:
      plan.command = at_level(level, {"SET", key, value, "NX"});
      return;
    case Word::kUpdate:
      plan.command = at_level(level, {"SET", key, value, "XX"});
      return;
    case Word::kDelete:
      plan.command = plan.unchecked = at_level(level, {"DEL", key});
      return;
    default:
      plan.command = plan.unchecked;
      break;
  }
  plan.check.clear();
  plan.unchecked.clear();
}

// The rest of the line as one text, as it was meant.
Bytes joined(std::span<const ByteView> words) {
  Bytes text;
  for (const auto word : words) {
    text += text.empty() ? "" : " ";
    text += word;
  }
  return text;
}

// In 2015 the destination came last, as a letter: A is node 1.
Result<Words> send_command(std::span<const ByteView> args, Rules rules) {
  if (rules != Rules::k2015 || args[0] == "*" || parse_number<std::int64_t>(args[0])) {
    return Words{"KV.SEND", Bytes(args[0]), joined(args.subspan(1))};
  }
  const auto letter = upper(args.back());
  if (letter.size() != 1 || letter[0] < 'A' || letter[0] > 'Z') {
    return fail(ErrorCode::kGeneric, "usage: send text letter (A is node 1), or send node text");
  }
  return Words{"KV.SEND", std::to_string(letter[0] - 'A' + 1), joined(args.first(args.size() - 1))};
}

bool is_data(Word word) { return word <= Word::kDelete; }

}  // namespace

std::span<const WordSpec> shell_words() { return kWords; }

const WordSpec* find_word(ByteView name) {
  const auto found = std::find_if(std::begin(kWords), std::end(kWords),
                                  [name](const auto& spec) { return same_word(name, spec.name); });
  return found == std::end(kWords) ? nullptr : found;
}

Result<std::optional<Plan>> plan(std::span<const ByteView> args, Rules rules,
                                 const std::function<std::string()>& suggest) {
  const auto* spec = args.empty() ? nullptr : find_word(args[0]);
  if (spec == nullptr) {
    return std::optional<Plan>();
  }
  args = args.subspan(1);
  if (args.size() < spec->least || args.size() > spec->most) {
    return usage(*spec);
  }
  Plan out;
  out.word = spec->word;
  if (is_data(spec->word)) {
    out.key = args[0];
    Bytes level;
    if (args.size() == spec->most) {
      auto word = level_word(args.back(), rules);
      if (!word) {
        return fail(ErrorCode::kGeneric, "bad level '{}': {}; usage: {} {}", args.back(),
                    bound_hint(args.back()).value_or(suggest()), spec->name, spec->syntax);
      }
      level = std::move(*word);
    }
    plan_data(out, spec->least > 1 ? Bytes(args[1]) : Bytes(), level);
    return out;
  }
  if (spec->word == Word::kDelay) {
    const auto ms = parse_number<std::int64_t>(args[0]);
    if (!ms || *ms < 0 || *ms > kLongestDelayMs) {
      return usage(*spec);
    }
    out.delay = std::chrono::milliseconds(*ms);
  } else if (spec->word == Word::kSearch || spec->word == Word::kWhere) {
    out.key = args[0];
    out.command = {spec->word == Word::kSearch ? "KV.SEARCH" : "KV.WHERE", out.key};
  } else if (spec->word == Word::kSend) {
    auto command = send_command(args, rules);
    if (!command) {
      return std::unexpected(std::move(command.error()));
    }
    out.command = std::move(*command);
  } else if (spec->word == Word::kBcast) {
    out.command = {"KV.SEND", "*", joined(args)};
  } else {
    // Every keyspace serves this level from the node's own replica, without a leader.
    out.command = at_level("eventual", {"KV.DUMP"});
  }
  return out;
}

}  // namespace kvorum::app
