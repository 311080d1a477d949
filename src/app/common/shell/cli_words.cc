#include "app/common/shell/cli_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "app/common/shell/shell_words.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "commands/command_table.h"

namespace kvorum::app {
namespace {

using node::Handler;

constexpr ByteView kShellWords[] = {"help", "exit", "quit"};
constexpr ByteView kLevelWords[] = {"linearizable", "lease",   "sequential", "prefix",
                                    "bounded:",     "session", "causal",     "eventual",
                                    "quorum",       "one",     "all"};
constexpr ByteView kShellGroup = "shell";
constexpr ByteView kRedisTopic = "redis";
constexpr ByteView kLevelsTopic = "levels";
constexpr const char* kLevelsHelp = R"(ordered keyspaces:
  linearizable  Every read returns the latest value
  lease         The same with fewer messages, as long as the clocks run at the right rate
  bounded:1s    Reads are out of date by at most this duration
  sequential    Local reads that never go backwards for one connection
  prefix        Local reads that work without a majority, however stale they are

leaderless keyspaces:
  all           Waits for every replica
  quorum        Waits for a majority, so reads see the writes acknowledged at this level
  w=2,r=2       Waits for this many replicas in writes and in reads
  causal        Like session, and no effect is seen before its cause (causal keyspaces only)
  session       A connection sees its own earlier reads and writes
  one           Waits for one replica
  eventual      Uses the keyspace's own w and r

An ordered keyspace serves most leaderless levels with one that is at least as strong.
KV.LEVEL level sets the level of the connection, and KV.AT level command that of one request.
)";

const node::CommandSpec* innermost(std::span<const ByteView> args) {
  args = node::unwrapped(args);
  return args.empty() ? nullptr : node::find_command(args[0]);
}

void offer(std::vector<std::string>& out, ByteView word, ByteView typed, bool keep_case) {
  if (!lower(word).starts_with(lower(typed))) {
    return;
  }
  const bool typed_lower = typed.empty() ? keep_case : typed == lower(typed);
  out.push_back(keep_case || typed_lower ? lower(word) : upper(word));
}

void offer_commands(std::vector<std::string>& out, ByteView typed) {
  for (const auto& spec : node::command_table()) {
    offer(out, spec.name, typed, false);
  }
}

void offer_levels(std::vector<std::string>& out, ByteView typed) {
  for (const auto level : kLevelWords) {
    offer(out, level, typed, true);
  }
}

// Where a level may stand: behind all other arguments of a word that takes one.
bool may_name_level(std::span<const ByteView> words) {
  const auto* spec = words.empty() ? nullptr : find_word(words[0]);
  return spec != nullptr && spec->syntax.ends_with("[level]") && words.size() == spec->most;
}

std::string one_line(const std::string& name, ByteView summary) {
  return fmt::format("  {:<13} {}\n", name, summary);
}

std::string help_word(const WordSpec& spec) {
  return fmt::format("  {}{}{}\n  {}\n  group: {}\n", spec.name, spec.syntax.empty() ? "" : " ",
                     spec.syntax, spec.summary, kShellGroup);
}

std::string help_shell() {
  auto out = fmt::format("{}:\n", kShellGroup);
  for (const auto& spec : shell_words()) {
    out += fmt::format("  {:<25} {}\n", fmt::format("{} {}", spec.name, spec.syntax), spec.summary);
  }
  return out;
}

std::string help_overview() {
  return help_shell() +
         "\n"
         "help levels lists the consistency levels, such as linearizable, quorum and w=2,r=2.\n"
         "Redis commands work too: help redis lists them, help GROUP one of their groups, such\n"
         "as string, and help NAME describes a command. exit quits.\n";
}

}  // namespace

bool is_repeatable(std::span<const ByteView> args) {
  const auto* spec = innermost(args);
  if (spec == nullptr) {
    return false;
  }
  return spec->handler == Handler::kData ? spec->has(cmd::kReadOnly) : !spec->has(cmd::kNoRetry);
}

bool is_numbered(std::span<const ByteView> args) {
  const auto* spec = innermost(args);
  return spec != nullptr && spec->handler == Handler::kKvOnce;
}

Duration blocking_time(std::span<const ByteView> args) {
  const auto* spec = innermost(args);
  const auto command = node::unwrapped(args);
  if (spec == nullptr || !spec->has(cmd::kBlocking)) {
    return {};
  }
  const bool is_stream = spec->group == cmd::Group::kStream;
  const auto block =
      std::ranges::find_if(command, [](auto word) { return same_word(word, "BLOCK"); });
  const auto position = is_stream ? static_cast<std::size_t>(block - command.begin()) + 1
                        : spec->has(cmd::kMovableKeys) ? 1
                                                       : command.size() - 1;
  if (position >= command.size()) {
    return {};
  }
  using Seconds = std::chrono::duration<double>;
  constexpr Seconds kUnlimited = std::chrono::years(1);
  const Seconds time(std::strtod(std::string(command[position]).c_str(), nullptr) /
                     (is_stream ? 1000 : 1));
  return std::chrono::ceil<Duration>(time > 0s && time < kUnlimited ? time : kUnlimited);
}

bool is_key_write(std::span<const ByteView> args) {
  const auto* spec = innermost(args);
  return spec != nullptr && spec->handler == Handler::kData && spec->has(cmd::kWrite) &&
         cmd::fixed_keys(spec->keys).first != 0 && blocking_time(args) == Duration();
}

std::vector<ByteView> numbered(std::span<const ByteView> args, ByteView id, ByteView seq) {
  const auto command = node::unwrapped(args);
  std::vector<ByteView> out(args.begin(), command.begin());
  out.insert(out.end(), {"KV.ONCE", id, seq});
  out.insert(out.end(), command.begin(), command.end());
  return out;
}

bool may_hold_password(ByteView line) {
  auto text = ' ' + upper(line) + ' ';
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '\t' || c == '"' || c == '\''; }, ' ');
  const auto has = [&text](ByteView word) { return text.find(word) != std::string::npos; };
  return has(" AUTH ") || has(" SETUSER ") || has(" REQUIREPASS ") || has(" MASTERAUTH ");
}

bool answers_text(std::span<const ByteView> args) {
  const auto* spec = innermost(args);
  return spec != nullptr && spec->handler != Handler::kData && spec->handler != Handler::kEcho &&
         spec->handler != Handler::kPing && spec->handler != Handler::kKvOnce;
}

std::vector<std::string> complete(ByteView line) {
  std::vector<ByteView> words;
  for (std::size_t at = line.find_first_not_of(' '); at != ByteView::npos;) {
    const auto end = std::min(line.find(' ', at), line.size());
    words.push_back(line.substr(at, end - at));
    at = line.find_first_not_of(' ', end);
  }
  ByteView typed;
  if (!words.empty() && !line.ends_with(' ')) {
    typed = words.back();
    words.pop_back();
  }
  std::vector<std::string> out;
  std::span<const ByteView> before = words;
  while (const auto wrapped = node::wrapper_words(before)) {
    if (before.size() < wrapped) {  // KV.AT, and then a level; or KV.CONTEXT
      if (lower(before[0]) == "kv.at") {
        offer_levels(out, typed);
      }
      return out;
    }
    before = before.subspan(wrapped);
  }
  const bool first = before.empty();
  if (first || (before.size() == 1 && lower(before[0]) == "help")) {
    offer_commands(out, typed);
  }
  if (words.empty() || (words.size() == 1 && lower(words[0]) == "help")) {
    for (const auto& spec : shell_words()) {
      offer(out, spec.name, typed, false);
    }
  }
  if (words.size() == 1 && lower(words[0]) == "help") {
    offer(out, kLevelsTopic, typed, true);
    offer(out, kRedisTopic, typed, true);
  }
  if (words.empty()) {
    for (const auto word : kShellWords) {
      offer(out, word, typed, true);
    }
  }
  if ((!before.empty() && lower(before[0]) == "kv.level") || may_name_level(words)) {
    offer_levels(out, typed);
  }
  std::sort(out.begin(), out.end());
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return out;
}

std::string help(ByteView topic) {
  if (topic.empty() || same_word(topic, kShellGroup)) {
    return topic.empty() ? help_overview() : help_shell();
  }
  if (same_word(topic, kLevelsTopic)) {
    return kLevelsHelp;
  }
  std::string out;
  if (const auto* spec = find_word(topic)) {
    out = help_word(*spec);
  }
  if (const auto* spec = node::find_command(topic)) {
    out += fmt::format("{}  {} {}\n  {}\n  group: {}\n", out.empty() ? "" : "\n", upper(spec->name),
                       spec->syntax, spec->summary, to_string(spec->group));
  }
  if (!out.empty()) {
    return out;
  }
  for (const auto& group : cmd::kGroupTable) {
    if (!same_word(topic, kRedisTopic) && !same_word(topic, group.name)) {
      continue;
    }
    out += fmt::format("{}{}:\n", out.empty() ? "" : "\n", group.name);
    for (const auto& spec : node::command_table()) {
      out += spec.group == group.id ? one_line(upper(spec.name), spec.summary) : "";
    }
  }
  return out.empty() ? fmt::format("no help for '{}'; try help\n", printable(topic)) : out;
}

}  // namespace kvorum::app
