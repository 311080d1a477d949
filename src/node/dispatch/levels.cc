#include "node/dispatch/levels.h"

#include "model/level_table.h"
#include "node/leaderless/leaderless.h"
#include "node/version.h"

namespace kvorum::node {

Result<Level> Levels::resolve(const Keyspace& keyspace, const std::optional<Level>& asked,
                              bool write) const {
  if (!keyspace.leaderless()) {
    return resolve_ordered(asked.value_or(write ? Level{} : runtime_.options().read_level), write);
  }
  const auto counts = leaderless_counts(keyspace, asked);
  if (!counts) {
    return tl::unexpected(counts.error());
  }
  const auto kind = asked ? asked->kind : keyspace.causal ? LevelKind::kCausal : LevelKind::kQuorum;
  const bool keeps = keyspace.conflict == Conflict::kSiblings;
  if (kind == LevelKind::kSession && !version_.allows(keeps ? kCausalSince : kSessionsSince)) {
    return fail(ErrorCode::kLevel, "'session' is not available until all nodes run this version");
  }
  const bool in_session = kind == LevelKind::kSession || kind == LevelKind::kCausal;
  return Level{.kind = in_session ? kind : LevelKind::kQuorum,
               .w = counts->w,
               .r = counts->r,
               .sloppy = counts->sloppy};
}

Result<Level> Levels::resolve_ordered(const Level& asked, bool write) const {
  if (asked.kind == LevelKind::kLinearizable) {
    return Level{};
  }
  const auto voters = metadata_.voters().size();
  const auto most = voters / 2 + 1;
  const bool counted = asked.kind == LevelKind::kQuorum;
  if (asked.kind == LevelKind::kAll || (counted && (asked.w > most || asked.r > most))) {
    return fail(ErrorCode::kLevel,
                "an ordered keyspace commits on a majority ({} of {}); '{}' would wait for more",
                most, voters, to_string(asked));
  }
  if (write) {
    return Level{.kind = LevelKind::kLinearizable};
  }
  if (counted && asked.r == 1) {
    return Level{.kind = LevelKind::kPrefix};
  }
  if (asked.kind == LevelKind::kBounded) {
    // One by versions, or of no time at all, is kept by reading the newest state.
    return asked.bound_ms > 0 ? asked : Level{};
  }
  return Level{.kind = row_of(asked.kind).ordered};
}

}  // namespace kvorum::node
