#include "app/common/shell/cli_session.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "app/common/shell/cli_words.h"
#include "app/common/shell/policy_hints.h"
#include "app/common/shell/script_lines.h"
#include "app/common/shell/shell_delete.h"
#include "app/common/shell/shell_maps.h"
#include "app/common/shell/shell_replies.h"
#include "app/common/shell/shell_tables.h"
#include "app/common/verbs.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "client/error_reply.h"
#include "wire/inline_args.h"

namespace kvorum::app {
namespace {

// With conflict=merge, a record also has a type and entries, for which the table has no columns.
bool fits_search_table(const wire::Reply& search) {
  constexpr std::size_t kTableElements = 5;
  return std::ranges::all_of(search.elements, [](const wire::Reply& node) {
    return std::ranges::all_of(node.elements, [](const wire::Reply& record) {
      return record.elements.size() <= kTableElements;
    });
  });
}

ByteView trimmed(ByteView line) {
  const auto start = line.find_first_not_of(" \t\r\n");
  return start == ByteView::npos ? ByteView()
                                 : line.substr(start, line.find_last_not_of(" \t\r\n") - start + 1);
}

bool has_lines(const wire::Reply& reply) {
  return reply.type == wire::Reply::Type::kBulk && reply.text.find('\n') != Bytes::npos;
}

// What is printed ends in a line break anyway.
Bytes without_last_end(Bytes text) {
  text.resize(text.size() - (text.ends_with('\n') ? 1 : 0));
  return text;
}

}  // namespace

LineResult CliSession::run_line(ByteView line, const std::string& where) {
  line = trimmed(line);
  if (line.empty() || line.starts_with('#')) {
    return LineResult::kDone;
  }
  std::vector<ByteView> args;
  Bytes text;
  if (!wire::split_inline(line, args, text)) {
    return tell_failure({ErrorCode::kSyntax, "unbalanced quotes"}, where);
  }
  return args.empty() ? LineResult::kDone : run_command(args, where);
}

bool CliSession::is_local(std::span<const ByteView> args, LineResult& result) {
  if (same_word(args[0], "exit") || same_word(args[0], "quit")) {
    result = LineResult::kLeave;
    return true;
  }
  if (same_word(args[0], "help") || args[0] == "?") {
    const auto text = help(args.size() > 1 ? args[1] : ByteView());
    std::fwrite(text.data(), 1, text.size(), out_);
    result = LineResult::kDone;
    return true;
  }
  return false;
}

LineResult CliSession::run_command(std::span<const ByteView> args, const std::string& where) {
  LineResult result = LineResult::kDone;
  if (is_local(args, result)) {
    return result;
  }
  const auto planned = plan(args, options_.rules, [this] { return level_suggestions(); });
  if (!planned) {
    return tell_failure(planned.error(), where);
  }
  if (options_.discovers_members && !sender_.has_asked_for_members()) {
    // A script may begin with a delay in order to wait for its node.
    if (const auto found = sender_.discover_members();
        !found && !(*planned && (*planned)->word == Word::kDelay)) {
      return tell_failure(found.error(), where);
    }
  }
  result = *planned ? run_plan(**planned, where) : run_remote(args, where);
  // CLIENT CACHING applies to the next request, which must be the user's.
  if (options_.discovers_members && sender_.connected() && !same_word(args[0], "client")) {
    static_cast<void>(sender_.discover_members());  // the next command reports a failure
  }
  return result;
}

LineResult CliSession::run_remote(std::span<const ByteView> args, const std::string& where) {
  const auto reply = send_recorded(args);
  const Style style{.colour = options_.colour, .lines = answers_text(args)};
  const auto result = tell(reply, where, [&] {
    if (options_.tables && args.size() == 3 && same_word(args[0], "KV.SEARCH") &&
        reply->type == wire::Reply::Type::kArray && fits_search_table(*reply)) {
      return format_search_table(*reply);
    }
    const auto table = options_.tables ? format_map_table(args, *reply) : std::nullopt;
    return table ? *table : format_reply(*reply, style);
  });
  for (const auto& hint : reply ? policy_hints(args, *reply) : std::vector<std::string>()) {
    say(where + hint);
  }
  return result;
}

std::string CliSession::level_suggestions() {
  return suggest_levels(sender_.describe_keyspace(), options_.endpoints.size(), options_.rules);
}

LineResult CliSession::run_plan(const Plan& plan, const std::string& where) {
  const auto reply = carry_out(plan);
  return tell(reply, where, [&] {
    if (options_.tables && (plan.word == Word::kSearch || plan.word == Word::kDump)) {
      return plan.word == Word::kSearch ? format_search_table(*reply) : format_dump_table(*reply);
    }
    const std::vector<ByteView> args(plan.command.begin(), plan.command.end());
    if (const auto table = options_.tables ? format_map_table(args, *reply) : std::nullopt) {
      return *table;
    }
    switch (plan.word) {
      case Word::kShowAll:
        return format_pairs(*reply);
      case Word::kSend:
      case Word::kBcast:
        return format_deliveries(*reply);
      default:
        return !options_.terminal && has_lines(*reply)
                   ? without_last_end(reply->text)
                   : format_reply(*reply, {.colour = options_.colour});
    }
  });
}

Result<wire::Reply> CliSession::carry_out(const Plan& plan) {
  if (plan.word == Word::kDelay) {
    std::fflush(out_);
    std::this_thread::sleep_for(plan.delay);
    return status_reply("OK");
  }
  if (!plan.check.empty() && !sender_.in_transaction()) {
    return check_and_write(plan);
  }
  // Only the table has vector clocks.
  if (plan.word == Word::kSearch && options_.tables && !options_.json &&
      !sender_.in_transaction()) {
    return send({"KV.SEARCH", plan.key, "VECTORS"});
  }
  auto reply = send(plan.command);
  if (reply && !reply->is_error() && plan.word == Word::kShowAll) {
    return pairs_of(*reply);
  }
  return reply;
}

// Atomically where there is one order of writes; else it looks first, and says so.
Result<wire::Reply> CliSession::check_and_write(const Plan& plan) {
  std::optional<wire::Reply> refused;
  const auto leaderless = sender_.is_leaderless(refused);
  if (!leaderless) {
    return std::unexpected(leaderless.error());
  }
  if (refused) {
    return std::move(*refused);
  }
  if (!*leaderless) {
    auto reply = send(plan.command);
    if (!reply || reply->is_error()) {
      return reply;
    }
    const bool done = plan.word == Word::kDelete ? reply->integer != 0 : !reply->is_nil();
    return done ? status_reply("OK") : refusal_of(plan);
  }
  const auto checked = status_reply("OK (checked, not atomic)");
  if (plan.word == Word::kDelete) {
    const WallMs now(std::chrono::system_clock::now().time_since_epoch() / 1ms);
    auto reply = delete_on_all_replicas(plan, now, [this](const auto& args) { return send(args); });
    if (!reply || reply->is_error()) {
      return reply;
    }
    return reply->integer != 0 ? checked : refusal_of(plan);
  }
  auto found = send(plan.check);
  if (!found || found->is_error()) {
    return found;
  }
  if ((found->integer != 0) == (plan.word == Word::kInsert)) {
    return refusal_of(plan);
  }
  auto reply = send(plan.unchecked);
  return !reply || reply->is_error() ? reply : checked;
}

Result<wire::Reply> CliSession::send(const std::vector<Bytes>& words) {
  return send_recorded(std::vector<ByteView>(words.begin(), words.end()));
}

Result<wire::Reply> CliSession::send_recorded(std::span<const ByteView> args) {
  const auto send_now = [&] { return sender_.send(args); };
  return recorder_ == nullptr ? send_now() : recorder_->record(args, send_now);
}

Result<void> CliSession::preset(ByteView command, ByteView argument) {
  const ByteView args[] = {command, argument};
  if (const auto reply = sender_.send(args); reply && reply->is_error()) {
    return fail(reply->text.starts_with("ERR") || client::has_error_code(*reply, ErrorCode::kLevel)
                    ? ErrorCode::kConfig
                    : ErrorCode::kGeneric,
                "{} {}: {}", command, argument, client::explain_error(*reply));
  }
  sender_.preset(args);
  if (recorder_ != nullptr) {
    recorder_->track_settings(args);
  }
  return {};
}

// `text` makes the reply readable, if it is no error.
template <class Text>
LineResult CliSession::tell(const Result<wire::Reply>& reply, const std::string& where, Text text) {
  if (!reply) {
    return tell_failure(reply.error(), where);
  }
  if (!reply->is_error()) {
    fmt::print(out_, "{}\n", options_.json ? format_json(*reply) : text());
    return LineResult::kDone;
  }
  const auto error = format_reply(*reply, {.colour = options_.colour});
  if (where.empty() || options_.json) {
    fmt::print(out_, "{}\n", options_.json ? format_json(*reply) : error);
  }
  if (!where.empty()) {
    say(where + error);
  }
  if (client::is_unknown_command(*reply) && !options_.json) {
    say("help lists the commands");
  }
  return LineResult::kFailed;
}

// Behind what was printed before, also when both streams end in one file.
void CliSession::say(const std::string& text) {
  std::fflush(out_);
  fmt::print(err_, "{}\n", text);
}

LineResult CliSession::tell_failure(const Error& error, const std::string& where) {
  const auto text = to_string(error);
  if (options_.json) {
    fmt::print(out_, "{}\n", format_failure_json(text));
  }
  if (!options_.json || !where.empty()) {
    say(where + format_failure(text, {.colour = options_.colour}));
  }
  const bool has_no_node = error.code == ErrorCode::kIo || error.code == ErrorCode::kLoginRefused;
  return has_no_node ? LineResult::kNoNode : LineResult::kFailed;
}

int CliSession::run_script(std::FILE* in, const std::string& name) {
  int exit_code = kOk;
  const auto read = for_each_script_line(in, name, [&](ByteView line, std::size_t number) {
    const auto result = run_line(line, fmt::format("line {}: ", number));
    std::fflush(out_);  // a program at the other end of a pipe may wait for it
    const bool no_node = result == LineResult::kNoNode;
    exit_code = no_node || result == LineResult::kFailed ? kFailed : exit_code;
    return !no_node && result != LineResult::kLeave;
  });
  return read ? exit_code : complain(kBadInput, read.error().detail);
}

bool CliSession::connect() {
  const auto connected = sender_.discover_members();
  if (!connected) {
    tell_failure(connected.error(), {});
  }
  return connected.has_value();
}

std::string CliSession::prompt() {
  const auto& keyspace = sender_.keyspace();
  return fmt::format(
      "{}{}{}> ", sender_.connected() ? printable(to_string(sender_.endpoint())) : "not connected",
      keyspace.empty() || keyspace == "0" ? "" : '[' + printable(keyspace) + ']',
      sender_.in_transaction() ? "(TX)" : "");
}

}  // namespace kvorum::app
