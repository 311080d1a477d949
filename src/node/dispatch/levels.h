// Chooses the consistency level of a request (docs/developing/policies.md), and finds out what its
// keyspace provides for that level.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/leaderless/operation.h"

namespace kvorum::node {

class Levels {
 public:
  Levels(Runtime& runtime, const Metadata& metadata) : runtime_(runtime), metadata_(metadata) {}

  // An error if the keyspace cannot honour `asked`. Without one, the keyspace's default applies.
  Result<Level> resolve(const Keyspace& keyspace, const std::optional<Level>& asked,
                        bool write) const;
  // Fills in the level of `terms`. `requested` is the level from KV.AT. If the keys of a leaderless
  // command have different levels, `terms` gets what all of them guarantee, and `mixed` the levels.
  Result<void> choose(const Session& session, const Keyspace& keyspace, const Command& command,
                      const std::optional<Level>& requested, Terms& terms,
                      std::unique_ptr<KeyLevels>& mixed) const;
  // The same for a listing in a leaderless keyspace: the strongest level of the keys that the
  // pattern of its command may match.
  Result<void> choose_for_listing(const Session& session, const Keyspace& keyspace,
                                  const Command& scan, const std::optional<Level>& requested,
                                  Terms& terms) const;
  // The same for a GET or SET in an ordered keyspace. Returns false to leave it to choose().
  bool choose_plain(const Session& session, const Keyspace& keyspace, ByteView key, bool write,
                    Terms& terms) const {
    const auto& own = write ? session.write_level : session.read_level;
    const auto choice =
        own ? Choice{&*own, LevelSource::kConnection}
            : of_policy(session, keyspace,
                        keyspace.prefixes.empty() ? nullptr : keyspace.prefixes.match(key));
    terms.source = choice.source;
    if (choice.level != nullptr) {
      terms.asked = *choice.level;
    }
    const bool is_default = choice.level == nullptr;
    return (is_default && write) ||
           (is_default ? runtime_.options().read_level : *choice.level).kind ==
               LevelKind::kLinearizable ||
           weaken_plain(session, keyspace, choice, write, terms);
  }

  // The data commands that were refused with -LEVEL, for INFO levels.
  void count_refusal(LevelClass asked) { ++refusals_[{asked.kind, asked.write}]; }
  std::uint64_t refusals(LevelKind asked, bool write) const {
    const auto found = refusals_.find({asked, write});
    return found == refusals_.end() ? 0 : found->second;
  }
  void reset_refusals() { refusals_.clear(); }

 private:
  struct Choice {
    const Level* level = nullptr;  // null: the built-in default of the keyspace or cluster
    LevelSource source = LevelSource::kCluster;
  };

  static Choice of_policy(const Session& session, const Keyspace& keyspace,
                          const PrefixPolicy* policy) {
    if (policy != nullptr) {
      return {&policy->level, LevelSource::kPrefix};
    }
    if (const auto* user = session.login.user; user != nullptr && user->level) {
      return {&*user->level, LevelSource::kUser};
    }
    if (keyspace.level) {
      return {&*keyspace.level, LevelSource::kKeyspace};
    }
    return {nullptr, keyspace.leaderless() ? LevelSource::kKeyspace : LevelSource::kCluster};
  }
  // choose(), as if no prefix policy were in transition.
  Result<void> choose_by_policies(const Session& session, const Keyspace& keyspace,
                                  const Command& command, const std::optional<Level>& requested,
                                  Terms& terms, std::unique_ptr<KeyLevels>& mixed) const;
  // The rest of choose_plain(), for levels other than `linearizable`.
  bool weaken_plain(const Session& session, const Keyspace& keyspace, Choice choice, bool write,
                    Terms& terms) const;
  Result<Level> provide(const Keyspace& keyspace, Choice choice, bool write) const;
  // `policy` is that of the key's prefix in a leaderless keyspace, if it has one.
  Result<void> apply(const Session& session, const Keyspace& keyspace, const PrefixPolicy* policy,
                     Choice choice, bool write, Terms& terms) const;
  // For an ordered keyspace: the strongest level of the keys that the command may read.
  // One that the keyspace cannot provide comes first.
  Choice strongest(const Session& session, const Keyspace& keyspace, const Command& command) const;
  // `named` has the level of the request or the connection, if there is one.
  Result<void> choose_for_each_key(const Session& session, const Keyspace& keyspace,
                                   const Command& command, Choice named, Terms& terms,
                                   std::unique_ptr<KeyLevels>& mixed) const;

  Runtime& runtime_;
  const Metadata& metadata_;
  std::map<std::pair<LevelKind, bool>, std::uint64_t> refusals_;
};

}  // namespace kvorum::node
