#include "node/dispatch/client_filter.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/address.h"
#include "base/ascii.h"
#include "base/shown_text.h"
#include "kv/base/number.h"

namespace kvorum::node {
namespace {

std::optional<ClientFilter::Field> client_field_named(ByteView name, bool negated) {
  using enum ClientFilter::Field;
  constexpr std::pair<ByteView, ClientFilter::Field> kFields[] = {{"ID", kId},
                                                                  {"TYPE", kType},
                                                                  {"ADDR", kAddress},
                                                                  {"LADDR", kLocalAddress},
                                                                  {"IP", kIp},
                                                                  {"USER", kUser},
                                                                  {"NAME", kName},
                                                                  {"LIB-NAME", kLibraryName},
                                                                  {"LIB-VER", kLibraryVersion},
                                                                  {"DB", kDatabase},
                                                                  {"FLAGS", kFlags},
                                                                  {"CAPA", kCapabilities},
                                                                  {"MAXAGE", kAge},
                                                                  {"IDLE", kIdle}};
  for (const auto& [word, field] : kFields) {
    if (word == name && !(negated && (field == kAge || field == kIdle))) {
      return field;
    }
  }
  return std::nullopt;
}

// Takes the IDs from `i` on, and leaves `i` behind the last one.
Result<void> read_client_ids(Args args, std::size_t& i, ClientFilter::Use use,
                             std::set<ConnId>& ids) {
  for (const auto first = i; i < args.size(); ++i) {
    const auto id = kv::parse_integer(args[i]);
    if (!id && i > first) {
      break;
    }
    if (id.value_or(0) < 1) {
      return fail(ErrorCode::kGeneric, "{}",
                  use == ClientFilter::Use::kList ? "Invalid client ID"
                                                  : "client-id should be greater than 0");
    }
    ids.insert(ConnId(static_cast<ConnId::rep>(*id)));
  }
  return {};
}

bool has_all_letters(ByteView text, ByteView letters) {
  return letters.find_first_not_of(text) == ByteView::npos;
}

}  // namespace

Result<ClientFilter> ClientFilter::parse(Args args, Use use, const access::Users& users) {
  ClientFilter filter;
  filter.skips_caller_ = use == Use::kKill;
  for (std::size_t i = 0; i < args.size();) {
    const auto name = upper(args[i++]);
    if (i == args.size()) {
      return fail(ErrorCode::kSyntax);
    }
    if (name == "SKIPME" && (same_word(args[i], "YES") || same_word(args[i], "NO"))) {
      filter.skips_caller_ = same_word(args[i++], "YES");
      continue;
    }
    const bool negated = name.starts_with("NOT-");
    const auto field = client_field_named(ByteView(name).substr(negated ? 4 : 0), negated);
    if (!field) {
      return fail(ErrorCode::kSyntax);
    }
    auto& condition = filter.conditions_[{*field, negated}];
    condition.text = args[i];
    const auto parsed = *field == Field::kId ? read_client_ids(args, i, use, condition.ids)
                                             : parse_value(*field, name, users, condition);
    if (!parsed) {
      return std::unexpected(parsed.error());
    }
    i += *field == Field::kId ? 0 : 1;
  }
  return filter;
}

Result<void> ClientFilter::parse_value(Field field, ByteView name, const access::Users& users,
                                       Condition& condition) {
  const auto text = condition.text;
  const auto shown = printable(text.substr(0, kShownWord));
  const auto is_text = [text](ByteView word) { return same_word(text, word); };
  constexpr ByteView kTypes[] = {"NORMAL", "PUBSUB", "MASTER", "PRIMARY", "REPLICA", "SLAVE"};
  if (field == Field::kType && std::ranges::none_of(kTypes, is_text)) {
    return fail(ErrorCode::kGeneric, "Unknown client type '{}'", shown);
  }
  if (field == Field::kUser && users.find(text) == nullptr) {
    return fail(ErrorCode::kGeneric, "No such user '{}'", shown);
  }
  if (field == Field::kFlags && !has_all_letters("OSMPxbtRBdcuAUreTIiEN", text)) {
    return fail(ErrorCode::kGeneric, "Unknown flags found in the provided filter: {}", shown);
  }
  if (field == Field::kCapabilities && !has_all_letters("r", text)) {
    return fail(ErrorCode::kGeneric, "Unknown capa found in the provided filter: {}", shown);
  }
  if (field != Field::kDatabase && field != Field::kAge && field != Field::kIdle) {
    return {};
  }
  const bool is_database = field == Field::kDatabase;
  const auto label = is_database ? Bytes(name) : lower(name);
  const auto number = kv::parse_integer(text);
  if (!number) {
    return fail(ErrorCode::kGeneric, "{} is not an integer or out of range", label);
  }
  if (*number < (is_database ? 0 : 1)) {
    return fail(ErrorCode::kGeneric, "{} should be {}", label,
                is_database ? "0 or greater" : "greater than 0");
  }
  condition.number = *number;
  return {};
}

bool ClientFilter::holds(Field field, const Condition& condition, const Session& session,
                         Connections& connections, Instant now) {
  const auto text = condition.text;
  const auto has_passed = [&](Instant since) {
    return std::chrono::floor<std::chrono::seconds>(now - since).count() >= condition.number;
  };
  switch (field) {
    case Field::kId:
      return condition.ids.contains(session.id);
    case Field::kType:
      return same_word(text, session.pubsub.is_subscribed() ? "PUBSUB" : "NORMAL");
    case Field::kAddress:
      return text == session.address;
    case Field::kLocalAddress:
      return text == connections.socket(session.id).local_address;
    case Field::kIp:
      return text == split_host_port(session.address).host;
    case Field::kUser:
      return session.login.user != nullptr && text == session.login.user->name;
    case Field::kName:
      return !text.empty() && text == session.name;
    case Field::kLibraryName:
      return !text.empty() && text == session.client.library_name;
    case Field::kLibraryVersion:
      return !text.empty() && text == session.client.library_version;
    case Field::kDatabase:
      return std::cmp_equal(session.keyspace.value(), condition.number);
    case Field::kFlags:
      return has_all_letters(client_flags(session), text);
    case Field::kCapabilities:
      return text.empty() || session.client.follows_redirects;
    case Field::kAge:
      return has_passed(session.since);
    case Field::kIdle:
      return has_passed(session.client.last_active);
  }
  return false;
}

bool ClientFilter::matches(const Session& session, const Session& caller, Connections& connections,
                           Instant now) const {
  return !(skips_caller_ && session.id == caller.id) &&
         std::ranges::all_of(conditions_, [&](const auto& entry) {
           const auto [field, negated] = entry.first;
           return holds(field, entry.second, session, connections, now) != negated;
         });
}

}  // namespace kvorum::node
