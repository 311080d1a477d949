#include "node/base/auth/script_caller.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/codec.h"
#include "base/shown_text.h"
#include "commands/arguments.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

// CLUSTER is not in the catalog. KEYSLOT only hashes its argument, so it needs no permission.
bool is_keyslot_call(std::span<const ByteView> args) {
  return args.size() == 3 && same_word(args[0], "CLUSTER") && same_word(args[1], "KEYSLOT");
}

// A bit for each CommandSpec::script_id.
Bytes command_bits(const access::Commands& commands) {
  Bytes bits;
  const auto rows = catalog_rows();
  for (std::size_t place = 0; place < rows.size(); ++place) {
    const std::size_t number = rows[place]->script_id;
    if (number != 0 && commands[place]) {
      bits.resize(std::max(bits.size(), number / 8 + 1));
      bits[number / 8] = static_cast<char>(bits[number / 8] | 1 << number % 8);
    }
  }
  return bits;
}

access::Commands decode_commands(ByteView bits) {
  access::Commands commands;
  const auto rows = catalog_rows();
  for (std::size_t place = 0; place < rows.size(); ++place) {
    const std::size_t number = rows[place]->script_id;
    commands[place] =
        number != 0 && number / 8 < bits.size() && (bits[number / 8] >> number % 8 & 1) != 0;
  }
  return commands;
}

}  // namespace

Bytes encode_rights(const access::User& user, const access::Database& database) {
  Bytes out;
  put_varint(out, user.selectors.size());
  for (const auto& selector : user.selectors) {
    put_bytes(out, command_bits(commands_in(selector, database)));
    put_varint(out, selector.keys.size());
    for (const auto& key : selector.keys) {
      put_fixed(out, key.rights);
      put_bytes(out, key.text);
    }
  }
  for (const auto& selector : user.selectors) {
    put_varint(out, selector.channels.size());
    for (const auto& channel : selector.channels) {
      put_bytes(out, channel);
    }
  }
  put_bytes(out, user.name);
  return out;
}

access::User decode_rights(ByteView bytes) {
  Reader reader(bytes);
  access::User user;
  user.selectors.clear();
  for (auto selectors = reader.varint(); selectors > 0 && reader.ok(); --selectors) {
    auto& selector = user.selectors.emplace_back();
    selector.commands = decode_commands(reader.bytes());
    for (auto keys = reader.varint(); keys > 0 && reader.ok(); --keys) {
      const auto rights = reader.fixed<std::uint8_t>();
      const auto text = reader.bytes();
      selector.keys.push_back({Bytes(text), rights, kv::Glob(text)});
    }
  }
  if (!reader.done()) {
    for (auto& selector : user.selectors) {
      for (auto channels = reader.varint(); channels > 0 && reader.ok(); --channels) {
        selector.channels.emplace_back(reader.bytes());
      }
    }
  }
  if (!reader.done()) {
    user.name = reader.bytes();
  }
  if (!reader.done()) {
    user.selectors.clear();
  }
  return user;
}

kv::Translate script_commands(ByteView rights, std::size_t max_value_bytes,
                              std::vector<Refused>& refused) {
  if (rights.empty()) {
    return [max_value_bytes](std::span<const ByteView> words) -> Result<Command> {
      if (is_keyslot_call(words)) {
        return Command{.op = Op::kNoop, .args = {}};
      }
      auto parsed = parse_in_script(words, max_value_bytes);
      return parsed ? Result<Command>(std::move(parsed->command))
                    : std::unexpected(std::move(parsed.error()));
    };
  }
  return [max_value_bytes, user = decode_rights(rights),
          &refused](std::span<const ByteView> words) -> Result<Command> {
    if (is_keyslot_call(words)) {
      return Command{.op = Op::kNoop, .args = {}};
    }
    auto parsed = parse_in_script(words, max_value_bytes);
    if (!parsed) {
      return std::unexpected(std::move(parsed.error()));
    }
    const auto rules = user.name.empty() ? KeyRules::kOldScript : KeyRules::kCurrent;
    const auto denial = judge(user, *parsed, words, rules);
    if (denial.reason != Denial::Reason::kNone && refused.size() < kKeptRefused) {
      refused.push_back({denial.reason, printable(denial.object.substr(0, kShownWord))});
    }
    if (denial.reason != Denial::Reason::kNone && rules == KeyRules::kCurrent) {
      return std::unexpected(denial_error(denial, user.name, "ACL failure in script: "));
    }
    switch (denial.reason) {
      case Denial::Reason::kNone:
        return std::move(parsed->command);
      case Denial::Reason::kCommand:
      case Denial::Reason::kDatabase:
        return fail(ErrorCode::kNoPerm,
                    "The user executing the script can't run this command or subcommand");
      case Denial::Reason::kChannel:
        return fail(
            ErrorCode::kNoPerm,
            "The user executing the script can't publish to the channel mentioned in the command");
      case Denial::Reason::kKey:
        return fail(ErrorCode::kNoPerm,
                    "The user executing the script can't access at least one of the keys mentioned "
                    "in the command arguments");
    }
    return fail(ErrorCode::kNoPerm);
  };
}

}  // namespace kvorum::node
