#include "node/replication/leaderless/session_tokens.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "base/checksum.h"
#include "dynamo/convergence/history.h"
#include "dynamo/records/client_context.h"
#include "model/levels/level.h"
#include "model/levels/receipt.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr FeatureVersion kContextKeysSince(22);

constexpr ByteView kLeaderlessToken = "kv2-";
constexpr std::size_t kClusterDigits = 16;
// Writes get stamps above their session's, and there must be some left. Clocks may be years off.
constexpr std::uint64_t kLastStamp = std::uint64_t{1} << 62;

// Others read what a session writes after what its token names: a slip must not get there.
std::uint32_t sum_of(ByteView text) { return static_cast<std::uint32_t>(checksum(text)); }

}  // namespace

WallMs SessionTokens::time_of(const Session& session, const Terms& terms) const {
  const auto now = clock_.now().wall;
  return terms.in_session ? session.leaderless.token.clock(now) : now;
}

void SessionTokens::on_read(Session& session, const Terms& terms, const dynamo::Row& row,
                            WallMs now) const {
  leaderless_.note_read(row, terms.causal || terms.merges, now, session.leaderless.token);
  if (terms.causal && row.siblings.empty()) {
    session.leaderless.token.stamp =
        std::max(session.leaderless.token.stamp, leaderless_.core().clock());
  }
  note_start(session.leaderless.token, now);
}

void SessionTokens::on_write(Session& session, const dynamo::Row& row, WallMs now) const {
  session.leaderless.token.note(row, now);
  note_start(session.leaderless.token, now);
}

// The token keeps the earliest of these times.
void SessionTokens::note_start(dynamo::Token& token, WallMs now) const {
  if (token.stamp != HybridTime()) {
    token.seen.add(dynamo::history_since(now));
  }
}

std::string SessionTokens::format(const Session& session) const {
  auto text = fmt::format("{}{:016x}-{}", kLeaderlessToken, cluster_.token_id().value(),
                          dynamo::to_text(session.leaderless.token));
  return text + fmt::format("-{:08x}", sum_of(text));
}

bool SessionTokens::is_token(ByteView text) { return text.starts_with(kLeaderlessToken); }

Result<dynamo::Token> SessionTokens::parse(ByteView whole) const {
  const auto text = whole.substr(kLeaderlessToken.size());
  const auto cluster = parse_number<std::uint64_t>(text.substr(0, kClusterDigits), 16);
  if (!cluster || text.size() <= kClusterDigits || text[kClusterDigits] != '-') {
    return fail(ErrorCode::kToken, "invalid session token");
  }
  if (!cluster_.accepts_token(ClusterId(*cluster))) {
    return fail(ErrorCode::kToken,
                "the session token belongs to another cluster, or is from before a recovery");
  }
  const auto end = std::max(whole.rfind('-'), kLeaderlessToken.size() + kClusterDigits + 1);
  const auto sum = parse_number<std::uint32_t>(whole.substr(std::min(end + 1, whole.size())), 16);
  if (!sum || *sum != sum_of(whole.substr(0, end))) {
    return fail(ErrorCode::kToken, "the session token is modified or incomplete");
  }
  const auto first = kLeaderlessToken.size() + kClusterDigits + 1;
  auto token = dynamo::parse_token(whole.substr(first, end - first));
  if (token && token->stamp.packed > kLastStamp) {
    return fail(ErrorCode::kToken, "the session token has a timestamp in the future");
  }
  const bool known =
      !token || std::all_of(token->seen.seen().begin(), token->seen.seen().end(),
                            [&](const dynamo::Context::Seen& seen) {
                              return seen.replica == dynamo::kHistory ||
                                     membership_.contains(seen.replica.node) ||
                                     membership_.list().is_removed(seen.replica.node);
                            });
  // A node that is cut off may not have heard of those that joined.
  return known ? token
               : fail(membership_.reaches_all() ? ErrorCode::kToken : ErrorCode::kStale,
                      "the session token refers to unknown nodes");
}

void SessionTokens::reply_receipt(const Session& session, ReplyWriter& reply) const {
  auto receipt = session.receipt;
  receipt.node = runtime_.self();
  Marks marks;
  marks.token_id = cluster_.token_id();
  // With conflict=merge, no write accepts a context, and ETags are derived from its text.
  const auto key_hash =
      version_.allows(kContextKeysSince) && !receipt.merges ? session.leaderless.context_key : 0;
  if (receipt.leaderless) {
    marks.context = dynamo::format_client_context(session.leaderless.context, key_hash);
  }
  const auto* keyspace = keyspaces_.of(session);
  if (receipt.siblings > 0 && keyspace != nullptr && keyspace->conflict == Conflict::kSiblings) {
    marks.context_without_values = dynamo::format_client_context(dynamo::nothing_seen(), key_hash);
  }
  const bool causal = keyspace != nullptr && keyspace->causal;
  if (receipt.leaderless && (receipt.met.kind != LevelKind::kQuorum || causal)) {
    marks.token = format(session);
    for (const auto node : session.leaderless.waited_for) {
      marks.waited_for.append(marks.waited_for.empty() ? "" : ",")
          .append(fmt::format_int(node.value()).c_str());
    }
  }
  reply.receipt(receipt, marks);
}

}  // namespace kvorum::node
