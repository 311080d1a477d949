#include "sim/loads/policy/policy_admin.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <utility>

#include "sim/engine/chance.h"
#include "sim/engine/errors.h"

namespace kvorum::sim {
namespace {

constexpr Duration kPolicyReplyTimeout = 20s;  // longer than a node waits for a transition
constexpr Duration kPolicyOverlapAfter = 1s;   // then the next change does not wait for the reply

std::string any_word(Prng& random, std::initializer_list<const char*> words) {
  return *(words.begin() + random.below(words.size()));
}

std::string level_option(const std::string& level) {
  return "level=" + (level.empty() ? "default" : level);
}

int fixed_replicas_of(const Options& options) {
  return options.member_ms > 0 || options.lose_majority_ms > 0
             ? 0
             : std::min<int>(static_cast<int>(founders_of(options)), Keyspace().n);
}

}  // namespace

PolicyAdmin::PolicyAdmin(Caller& caller)
    : caller_(caller),
      random_(chance_of(caller.cluster().options().seed, "policy changes")),
      fixed_replicas_(fixed_replicas_of(caller.cluster().options())),
      keeps_overlap_(fixed_replicas_ > 0 && random_.chance(2, 3)) {}

void PolicyAdmin::on_loss() {
  ++losses_;
  history_.forget_confirmations();
}

std::string PolicyAdmin::draw_level(bool leaderless) {
  return leaderless ? any_word(random_, {"", "eventual", "session", "quorum", "all"})
                    : any_word(random_, {"", "linearizable", "lease", "bounded:200ms", "sequential",
                                         "prefix", "prefix", "eventual"});
}

PolicyAdmin::Change PolicyAdmin::draw_prefix_change(bool leaderless) {
  const char* keyspace = leaderless ? kTunableKeyspace : kTieredKeyspace;
  const char* prefix = kPolicyPrefixes[random_.below(std::size(kPolicyPrefixes))];
  const auto level = draw_level(leaderless);
  Change change{{"KV.POLICY", level.empty() ? "DEL" : "SET", keyspace, prefix},
                {{level_setting(keyspace, prefix), level}}};
  if (!level.empty()) {
    change.command.push_back(level);
  }
  return change;
}

PolicyAdmin::Change PolicyAdmin::draw_counts_change() {
  const auto replicas = static_cast<std::uint64_t>(fixed_replicas_);
  const auto w = 1 + random_.below(replicas);
  const auto r = keeps_overlap_ ? replicas + 1 - w : 1 + random_.below(replicas);
  return {{"KV.KEYSPACE", "ALTER", kTunableKeyspace, fmt::format("w={}", w), fmt::format("r={}", r),
           level_option("")},
          {{level_setting(kTunableKeyspace), ""},
           {kWSetting, fmt::to_string(w)},
           {kRSetting, fmt::to_string(r)}}};
}

PolicyAdmin::Change PolicyAdmin::draw_change() {
  const auto& table = caller_.cluster().table();
  if (table.find(ByteView(kTieredKeyspace)) == nullptr) {
    return {{"KV.KEYSPACE", "CREATE", kTieredKeyspace, "ordered", "partitions=2"}, {}};
  }
  if (table.find(ByteView(kTunableKeyspace)) == nullptr) {
    return {{"KV.KEYSPACE", "CREATE", kTunableKeyspace, "leaderless", "partitions=2",
             fmt::format("r={}", keeps_overlap_ ? fixed_replicas_ : 1)},
            {}};
  }
  const auto kind = random_.below(12);
  if (kind < 4) {
    return draw_prefix_change(kind == 0);
  }
  if (kind < 6) {
    const auto level = draw_level(random_.chance(1, 2));
    return {{"ACL", "SETUSER", kPolicyUser, "on", "nopass", "~*", "+@all", level_option(level)},
            {{kUserSetting, level}}};
  }
  if (kind < 9 && fixed_replicas_ > 0) {
    return draw_counts_change();
  }
  if (kind == 9) {
    const auto durability = any_word(random_, {"fsync", "fsync", "interval:100ms"});
    return {{"KV.KEYSPACE", "ALTER", kTunableKeyspace, "durability=" + durability},
            {{kDurabilitySetting, durability}}};
  }
  const bool leaderless = kind % 2 == 0;
  const char* keyspace = leaderless ? kTunableKeyspace : kTieredKeyspace;
  const auto level = leaderless && keeps_overlap_ ? any_word(random_, {"", "", "quorum", "all"})
                                                  : draw_level(leaderless);
  return {{"KV.KEYSPACE", "ALTER", keyspace, level_option(level)},
          {{level_setting(keyspace), level}}};
}

void PolicyAdmin::next() {
  if (stopping_) {
    return;
  }
  auto& cluster = caller_.cluster();
  const auto go_on = [this, &cluster, went_on = std::make_shared<bool>(false)] {
    if (!std::exchange(*went_on, true)) {
      const std::chrono::milliseconds mean(cluster.options().policy_ms);
      cluster.events().after(draw_exponential(random_, mean), [this] { next(); });
    }
  };
  const auto change = draw_change();
  const auto sent = cluster.now();
  const auto number = history_.on_sent(change.settings, sent);
  const auto done = [this, change, sent, number, go_on,
                     losses = losses_](const wire::Reply& reply) {
    --unanswered_;
    has_user_ = has_user_ || (change.settings.contains(kUserSetting) && !reply.is_error());
    // After the client's own timeout, a paused node may still run the command.
    if (!change.settings.empty() && caller_.cluster().now() - sent < kPolicyReplyTimeout) {
      on_reply(number, reply, losses != losses_);
    }
    go_on();
  };
  ++unanswered_;
  caller_.call({caller_.any_node(random_)}, change.command, done, kPolicyReplyTimeout);
  cluster.events().after(kPolicyOverlapAfter, go_on);
}

void PolicyAdmin::on_reply(std::size_t change, const wire::Reply& reply, bool spans_loss) {
  using Answer = PolicyHistory::Answer;
  auto& cluster = caller_.cluster();
  auto answer = Answer::kRefused;
  if (spans_loss || has_code(reply, ErrorCode::kUnknown)) {
    answer = Answer::kUnknown;
    ++unconfirmed_;
  } else if (!reply.is_error()) {
    answer = Answer::kOk;
    ++confirmed_;
  } else if (!is_unavailable(reply)) {
    cluster.fail(Failure::kSafety, "replies", "a policy change was answered -" + reply.text);
  }
  history_.on_answer(change, answer, cluster.now());
}

}  // namespace kvorum::sim
