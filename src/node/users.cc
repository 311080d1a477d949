// Who a connection is, and what it may do: logins, changes of users, and the one place that every
// request passes.
//
// UserDirectory decides which user list is in force.
#include "node/users.h"

#include <algorithm>
#include <set>

#include "access/password.h"
#include "base/ascii.h"
#include "base/parse.h"
#include "base/shown_text.h"
#include "node/commands/rights.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr ByteView kOpenToNetwork =
    "whoever reaches this node over the network may read and change everything: set a password "
    "(ACL SETUSER default >PASSWORD)";
constexpr ByteView kOpenPeerPort =
    "the peer port accepts unauthenticated connections from the network, which bypass all "
    "passwords: set peer_secret or tls, without tls_required = false";
constexpr ByteView kFileOverridden =
    "requirepass in this node's configuration is missing or differs from the cluster's: clients "
    "need the cluster's password";

}  // namespace

std::vector<ByteView> Replica::security_warnings() const {
  std::vector<ByteView> warnings;
  if (is_open_to_network()) {
    warnings.push_back(kOpenToNetwork);
  }
  if (options_.open_peer_port) {
    warnings.push_back(kOpenPeerPort);
  }
  if (directory_.overrides_file()) {
    warnings.push_back(kFileOverridden);
  }
  return warnings;
}

bool Replica::is_open_to_network() const {
  const auto* user = users_->find(access::kDefaultUser);
  return options_.on_network && user->on && user->without_password;
}

// Without the port: it is another one each time.
std::string Guesses::key_of(ByteView user, ByteView address) {
  return fmt::format("{} {}", host_of(address), user.substr(0, kShownWord));
}

Duration Guesses::wait(ByteView user, ByteView address, Instant now) const {
  const auto found = counts_.find(key_of(user, address));
  if (found == counts_.end() || found->second.failures <= kFree ||
      now - found->second.last > kForgotten) {
    return {};
  }
  constexpr int kDoublings = 5;  // reach kLongest
  const auto doublings = std::min(found->second.failures - kFree - 1, kDoublings);
  return std::min(kFirstWait * (1 << doublings), kLongest);
}

void Guesses::failed(ByteView user, ByteView address, Instant now) {
  if (counts_.size() >= kMostKept) {
    std::erase_if(counts_, [now](const auto& one) { return now - one.second.last > kForgotten; });
  }
  if (counts_.size() >= kMostKept) {
    counts_.clear();
  }
  auto& count = counts_[key_of(user, address)];
  count.failures = now - count.last > kForgotten ? 1 : count.failures + 1;
  count.last = now;
}

// Whom a connection is that has not logged in; null: nobody.
const access::User* Replica::first_user(const Session& session) const {
  const auto* user = users_->find(access::kDefaultUser);
  const bool open =
      session.door == Door::kLocal ||
      (user->without_password && (session.door == Door::kLogin || users_->version == 0));
  return open && user->on ? user : nullptr;
}

// As a connection begins, and after RESET.
void Replica::enter(Session& session) {
  const auto* user = first_user(session);
  session.crowded = user != nullptr && is_crowded(session, *user);
  become(session, session.crowded ? nullptr : user);
  session.has_proved = false;
  session.unverified_password.clear();
}

void Replica::become(Session& session, const access::User* user) {
  session.user = user;
  session.may_do_all = user != nullptr && user->may_do_all() && directory_.is_known();
  session.rights.clear();
  auto* const usage = user == nullptr ? nullptr : &usage_[user->name];
  if (session.usage != nullptr) {
    --session.usage->connections;
  }
  if (usage != nullptr) {
    ++usage->connections;
  }
  session.usage = usage;
  const auto limits = [](const access::Quota& quota) {
    return quota.commands != 0 || quota.unread != 0;
  };
  session.limited = limits(options_.address_limits) || (user != nullptr && limits(user->quota));
}

Result<void> Replica::log_in(Session& session, ByteView name, ByteView password, ByteView verb) {
  const auto* user = users_->log_in(name, password);
  if (user == nullptr) {
    guesses_.failed(name, session.address, now_.mono);
    login_log_.failed(name, session.address, now_.mono, log_);
    denials_.add({"auth", "toplevel", std::string(verb), std::string(name.substr(0, kShownWord)),
                  client_line(session), 1, now_.mono, now_.mono});
    return fail(ErrorCode::kWrongPass);
  }
  if (is_crowded(session, *user)) {
    ++crowded_out_;
    return tl::unexpected(crowd(*user));
  }
  become(session, user);
  session.crowded = false;
  session.has_proved = true;
  session.unverified_password = directory_.is_known() ? Bytes() : access::hash_password(password);
  return {};
}

// As whom an AUTH or a HELLO asks to log in; empty: it does not.
ByteView Replica::login_name(std::span<const ByteView> args) {
  if (same_word(args[0], "AUTH")) {
    return args.size() == 3 ? args[1] : access::kDefaultUser;
  }
  for (std::size_t i = 2; i + 2 < args.size(); ++i) {
    if (same_word(args[i], "AUTH")) {
      return args[i + 1];
    }
  }
  return {};
}

Result<void> Replica::begin(Session& session, LoginRequest& request) {
  const auto words = unpack(request.command.words);
  request.due = now_.mono + guesses_.wait(login_name(words), session.address, now_.mono);
  if (request.due > now_.mono) {
    waiting_logins_.emplace(request.due, session.id);
  }
  return {};
}

void Replica::wake_logins() {
  while (!waiting_logins_.empty() && waiting_logins_.begin()->first <= now_.mono) {
    wake(waiting_logins_.begin()->second);
    waiting_logins_.erase(waiting_logins_.begin());
  }
}

// AUTH [user] password
void Replica::authenticate(Session& session, std::span<const ByteView> args, ReplyWriter& reply) {
  if (args.size() > 3) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (args.size() == 2 && users_->find(access::kDefaultUser)->without_password) {
    return reply.error({ErrorCode::kGeneric,
                        "AUTH <password> called without any password configured for the default "
                        "user. Are you sure your configuration is correct?"});
  }
  const auto name = args.size() == 3 ? args[1] : access::kDefaultUser;
  const auto done = log_in(session, name, args.back(), "AUTH");
  done ? reply.status("OK") : reply.error(done.error());
}

// Until all nodes know of them, scripts are for users who may do everything.
Denial Replica::judge_now(const access::User& user, const Parsed& parsed,
                          std::span<const ByteView> args) const {
  if (parsed.spec->group == Group::kScript && !user.may_do_all() && !may_write(kCallersSince)) {
    return {Denial::Reason::kCommand, parsed.spec->name};
  }
  return judge(user, parsed, args);
}

// The one place that each command passes which a client sends, in whatever it is wrapped.
Result<void> Replica::allow(Session& session, const Parsed& parsed,
                            std::span<const ByteView> args) {
  if (session.may_do_all || needs_no_login(parsed.verb)) {
    return {};
  }
  if (session.crowded) {
    session.ends = true;
    return tl::unexpected(crowd(*users_->find(access::kDefaultUser)));
  }
  if (session.user == nullptr) {
    return session.door == Door::kLogin
               ? fail(ErrorCode::kNoAuth)
               : fail(ErrorCode::kNoAuth,
                      "this protocol knows no passwords: where there are users, it is served on a "
                      "loopback address alone");
  }
  if (!directory_.is_known() && !is_node_local(parsed.verb)) {
    return metadata_.is_formed() && standstill().empty()
               ? fail(ErrorCode::kLoading, "this node has not received the cluster's users yet")
               : tl::unexpected(not_formed());
  }
  const auto denial = judge_now(*session.user, parsed, args);
  if (denial.reason == Denial::Reason::kNone) {
    return {};
  }
  const auto object = printable(denial.object.substr(0, kShownWord));
  log_denial(session, denial.reason, session.transaction.is_open() ? "multi" : "toplevel", object);
  return denial.reason == Denial::Reason::kKey
             ? fail(ErrorCode::kNoPerm,
                    "this user has no permissions to access one of the keys used as arguments")
             : fail(ErrorCode::kNoPerm, "this user has no permissions to run the '{}' command",
                    object);
}

void Replica::log_denial(const Session& session, Denial::Reason reason, ByteView context,
                         std::string object) {
  denials_.add({reason == Denial::Reason::kKey ? "key" : "command", context, std::move(object),
                session.user->name, client_line(session), 1, now_.mono, now_.mono});
}

// After a script of this connection.
void Replica::log_refused(const Session& session) {
  for (auto& [reason, object] : std::exchange(refused_, {})) {
    if (session.user != nullptr) {
      log_denial(session, reason, "lua", std::move(object));
    }
  }
}

// Into the log: who changes what others rely on. No value, rule or password.
void Replica::audit(const Session& session, Verb verb, std::span<const ByteView> args) {
  const bool told = verb == Verb::kData || is_users_change(verb, args) || verb == Verb::kKvLead ||
                    verb == Verb::kKvRepair ||
                    ((verb == Verb::kKvKeyspace || verb == Verb::kKvFault) && args.size() > 2);
  if (!told) {
    return;
  }
  std::string words;
  for (const auto word : args.first(std::min<std::size_t>(args.size(), 3))) {
    // A password rule takes the place of the user name if the client forgot that.
    const bool secret = verb == Verb::kAcl && word.find_first_of("><#!") != ByteView::npos;
    words += ' ' + printable(secret ? kRedacted : word.substr(0, kShownWord));
  }
  note(LogLevel::kInfo,
       fmt::format("audit: {} from {}:{}", printable(session.user->name), session.address, words));
}

// Whether the users are of this version by its command, which is not answered yet.
bool Replica::has_made(const Session& session, std::uint64_t users_version) {
  const auto* change = session.queue.empty() ? nullptr : session.queue.front().as<UsersChange>();
  return change != nullptr && change->applied && change->version == users_version;
}

// Whether group 0, as applied here, has reached this data directory's admission to the cluster.
// Until a replacement directory is registered, any write of its own marks that point.
bool Replica::has_joined() const {
  constexpr std::uint64_t kBootsChecked = 16;
  const auto& meta = find(kMetaPartition)->machine();
  const auto disk = encode(options_.incarnation);
  bool admitted = options_.may_vote || meta.get(member_row_key(options_.self)) == disk ||
                  meta.get(disk_row_key(options_.self)) == disk;
  for (std::uint64_t ago = 0; !admitted && ago < std::min(options_.boot, kBootsChecked); ++ago) {
    admitted =
        meta.next_of(client_of(options_.self, options_.incarnation, options_.boot - ago)) > 1;
  }
  return admitted && (metadata_.is_formed() || meta.version_of(kKeyspacesRowKey) != Version());
}

Result<void> Replica::restore_users(const store::Store& store) {
  auto restored = directory_.restore(store, find(kMetaPartition)->machine(), has_joined());
  users_ = directory_.enforced();
  return restored;
}

// Reports this node's `requirepass`, and confirms user changes that have become durable.
void Replica::tend_users() {
  auto& meta = *find(kMetaPartition);
  if (directory_.password_update() && may_write(kClusterPasswordSince) && !writes(kMetaPartition)) {
    directory_.propose_password_update(meta.outbox());
  }
  if (!directory_.on_checkpoint(meta.durable_applied())) {
    return;
  }
  answer_held(now_);
  std::set<ConnId> waiting;  // in a deterministic order
  for (const auto& [id, session] : sessions_) {
    if (!session->queue.empty() && session->queue.front().as<UsersChange>() != nullptr) {
      waiting.insert(id);
    }
  }
  woken_.insert(woken_.end(), waiting.begin(), waiting.end());
}

void Replica::refresh_users() {
  auto& meta = *find(kMetaPartition);
  const bool overrode_file = directory_.overrides_file();
  if (!directory_.refresh(meta.machine(), has_joined())) {
    return;
  }
  meta.request_checkpoint(now_.mono);
  if (directory_.overrides_file() && !overrode_file) {
    note(LogLevel::kWarn, std::string(kFileOverridden));
  }
  const auto before = std::exchange(users_, directory_.enforced());
  std::vector<ConnId> revoked;
  for (const auto& [id, session] : sessions_) {
    if (session->user == nullptr) {
      session->ends ? void() : enter(*session);  // `default` may be open now
      continue;
    }
    // Who gave `default` a password knows it.
    session->has_proved = session->has_proved ||
                          (first_user(*session) == nullptr && has_made(*session, users_->version));
    const auto* user =
        session->has_proved ? users_->find(session->user->name) : first_user(*session);
    if (directory_.is_known() && !session->unverified_password.empty()) {
      user = users_->log_in_hashed(session->user->name,
                                   std::exchange(session->unverified_password, {}));
    }
    const bool stays = user != nullptr && user->on;
    if (!stays) {
      revoked.push_back(id);
    } else if (to_text(*user) != to_text(*session->user)) {
      session->transaction.refuse();  // its commands were allowed by other rules
    }
    become(*session, stays ? user : nullptr);
  }
  std::erase_if(usage_, [this](const auto& one) {
    return one.second.connections == 0 && users_->find(one.first) == nullptr;
  });
  std::sort(revoked.begin(), revoked.end());
  for (const auto id : revoked) {
    revoke(*sessions_.at(id));
  }
}

// What has begun is answered, the rest is refused, and the connection ends.
void Replica::revoke(Session& session) {
  for (auto i = session.begun; i < session.queue.size(); ++i) {
    session.queue[i].request = Refusal{{}, Error{ErrorCode::kNoAuth, {}}};
  }
  session.transaction.refuse();
  session.ends = true;
  wake(session.id);
}

// ACL SETUSER and DELUSER.
bool Replica::is_users_change(Verb verb, std::span<const ByteView> args) {
  return verb == Verb::kAcl && args.size() > 2 &&
         (same_word(args[1], "SETUSER") || same_word(args[1], "DELUSER"));
}

Result<access::Users> Replica::changed(UsersChange& change) const {
  if (!may_write(kUsersSince)) {
    return fail(ErrorCode::kRefused, "users wait until all nodes run this version");
  }
  if (!metadata_.is_formed()) {
    return tl::unexpected(not_formed());
  }
  const auto words = unpack(change.words);
  const auto args = std::span(words).subspan(2);
  auto users = directory_.applied();
  ++users.version;
  change.deleted = 0;
  if (same_word(words[1], "DELUSER")) {
    for (const auto name : args) {
      if (name == access::kDefaultUser) {
        return fail(ErrorCode::kGeneric, "The 'default' user cannot be removed");
      }
      change.deleted += static_cast<std::int64_t>(users.all.erase(Bytes(name)));
    }
  } else {
    if (const auto fits = access::check_user_name(args[0]); !fits) {
      return tl::unexpected(fits.error());
    }
    auto& user = users.all[Bytes(args[0])];
    user.name = args[0];
    if (const auto applied = access::apply(catalog(), args.subspan(1), user); !applied) {
      return tl::unexpected(applied.error());
    }
    if (!quota_text(user.quota).empty() && !may_write(kQuotasSince)) {
      return fail(ErrorCode::kRefused, "bounds of users wait until all nodes run this version");
    }
  }
  if (encode(users).size() > access::Users::kMostBytes) {
    return fail(ErrorCode::kTooLong, "all users together would take more than {} bytes",
                access::Users::kMostBytes);
  }
  return users;
}

Result<void> Replica::begin(Session& session, UsersChange& change) {
  const auto users = changed(change);
  if (!users) {
    return tl::unexpected(users.error());
  }
  change.version = users->version;
  // Refused, if the row is no longer what this node knows.
  const auto old = encode(directory_.applied());
  const auto next = encode(*users);
  Command command;
  command.op = Op::kCas;
  command.flags = directory_.applied().version == 0 ? kExpectAbsent : 0;
  command.args = {kUsersRowKey, old, next};
  find(kMetaPartition)->outbox().push(command, session.id);
  return {};
}

bool Replica::ready(const Session& session, const UsersChange& change) {
  return change.version <= directory_.durable_version() &&
         ready(session, static_cast<const MetaChange&>(change));
}

std::optional<Error> Replica::expire(const Session& session, const UsersChange& change) {
  if (change.applied && change.version > directory_.durable_version()) {
    queries_.take(session.id);
    return Error{ErrorCode::kUnknown,
                 "the change is committed, but this node has not stored it yet"};
  }
  return expire(session, static_cast<const MetaChange&>(change));
}

// The nodes that have not said that they know of the change; empty: all have.
std::string Replica::unaware(const Session& session) {
  auto nodes = options_.members;
  std::erase(nodes, options_.self);
  for (const auto& asked : queries_.take(session.id)) {
    if (!asked.answer->refused) {
      std::erase(nodes, asked.query.to);
    }
  }
  return encode(nodes);
}

void Replica::answer(Session& session, const UsersChange& change) {
  const auto words = unpack(change.words);
  const bool deletes = same_word(words[1], "DELUSER");
  session.receipt = Receipt{};
  auto& reply = connections_.reply(session.id);
  if (const auto nodes = unaware(session); !nodes.empty()) {
    session.receipt.outcome = Outcome::kUnknown;
    return reply.error({ErrorCode::kUnknown,
                        fmt::format("it is done, but these nodes have not heard of it, and go by "
                                    "the old users until they do: {}",
                                    nodes)});
  }
  deletes ? reply.integer(change.deleted) : reply.status("OK");
}

}  // namespace kvorum::node
