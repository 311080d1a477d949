#include "node/features/advisor/advise_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "commands/database_rights.h"
#include "commands/subcommands.h"
#include "model/command.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/version.h"
#include "node/features/advisor/advice.h"
#include "node/features/advisor/summary.h"

namespace kvorum::node {
namespace {

void reply_advice_text(ReplyWriter& reply, ByteView name, ByteView text) {
  reply.bulk(name);
  text.empty() ? reply.nil() : reply.bulk(text);
}

void reply_advice_number(ReplyWriter& reply, ByteView name, std::uint64_t number) {
  reply.bulk(name);
  reply.integer(static_cast<std::int64_t>(number));
}

void reply_advice_nodes(ReplyWriter& reply, ByteView name, const std::vector<NodeId>& nodes) {
  reply.bulk(name);
  reply.array(nodes.size());
  for (const auto node : nodes) {
    reply.integer(node.value());
  }
}

void reply_advice_texts(ReplyWriter& reply, ByteView name, const std::vector<std::string>& texts) {
  reply.bulk(name);
  reply.array(texts.size());
  for (const auto& text : texts) {
    reply.bulk(text);
  }
}

void reply_advice_row(ReplyWriter& reply, const RankedAdvice& row) {
  const auto& advice = row.advice;
  const auto& counts = advice.counts;
  const auto mean = [](std::uint64_t sum, std::uint64_t n) { return n == 0 ? 0 : sum / n; };
  const std::pair<ByteView, std::string> texts[] = {
      {"keyspace", row.keyspace->name},
      {"prefix", advice.prefix.empty() ? "" : prompt_argument(advice.prefix)},
      {"level", counts.reads == 0 ? "" : kvorum::to_string(counts.level)},
      {"stale", advice.stale_text},
      {"suggested_level", advice.level},
      {"command", advice.command},
      {"condition", advice.command.empty() ? "" : "if these keys are a cache"},
      {"evidence", advice.evidence},
      {"risk", advice.risk},
      {"unknown", advice.unknown}};
  const std::pair<ByteView, std::uint64_t> numbers[] = {
      {"reads", counts.reads},
      {"local_reads", counts.local_reads},
      {"writes", counts.writes},
      {"samples", counts.samples},
      {"stale_samples", counts.stale_samples},
      {"failed_samples", counts.failed_samples},
      {"stale_ppm", advice.stale_ppm},
      {"stale_mean_usec", mean(counts.stale_us, counts.stale_reads)},
      {"stale_max_usec", counts.max_stale_us},
      {"saved_usec", mean(counts.saved_us, counts.compared_reads - counts.failed_reads)},
      {"conflicts", counts.conflicts},
      {"locks", counts.uses.locks},
      {"counters", counts.uses.counters},
      {"watches", counts.uses.watches},
      {"rewrites", counts.uses.rewrites},
      {"scripts", counts.uses.scripts},
      {"queues", counts.uses.queues},
      {"wait_share_ppm", row.wait_share_ppm},
      {"top", row.is_top ? 1U : 0U}};
  reply.map(std::size(texts) + std::size(numbers) + 1);
  for (const auto& [name, text] : texts) {
    reply_advice_text(reply, name, text);
  }
  for (const auto& [name, number] : numbers) {
    reply_advice_number(reply, name, number);
  }
  reply_advice_texts(reply, "warnings", advice.warnings);
}

class AdviseRequest final : public PeerRequest {
 public:
  AdviseRequest(const AdviseCommand::Deps& deps, bool resets)
      : PeerRequest(deps.cluster.queries), deps_(deps), resets_(resets) {}

  Result<void> start(Session& session, const Command&) override {
    const auto self = deps_.runtime.self();
    silent_ = deps_.cluster.membership.nodes();
    std::erase(silent_, self);
    for (const auto node : deps_.cluster.membership.connected_nodes()) {
      queries_.ask(session.id, make_query(self, node, ObservationsRequest{resets_}));
    }
    if (resets_) {
      deps_.sampler.reset();
    }
    return {};
  }

  void reply(Session& session) override {
    auto all = deps_.sampler.observations();
    std::vector<NodeId> answered{deps_.runtime.self()};
    for (const auto& [query, answer] : queries_.take(session.id)) {
      if (auto theirs =
              answer && !answer->refused ? Observations::decode(answer->reply) : std::nullopt) {
        all.merge(std::move(*theirs));
        answered.push_back(query.to);
        std::erase(silent_, query.to);
      }
    }
    std::ranges::sort(answered);
    all.gaps.has_silent_nodes = !silent_.empty();
    auto& reply = deps_.sessions.reply(session);
    if (!resets_) {
      report(session, all, answered, reply);
    } else if (silent_.empty()) {
      reply.status("OK");
    } else {
      reply.error({ErrorCode::kUnknown,
                   fmt::format("node {} did not confirm the reset", silent_.front().value())});
    }
  }

 private:
  void report(const Session& session, const Observations& all, const std::vector<NodeId>& answered,
              ReplyWriter& reply) const {
    std::vector<RankedAdvice> visible;
    const auto* user = session.login.user;
    for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
      const auto rows = all.keyspaces().find(keyspace.original_partition());
      if (rows == all.keyspaces().end() || user == nullptr) {
        continue;
      }
      for (auto& advice : advise(keyspace, rows->second, all.gaps)) {
        if (may_read_whole_prefix(*user, advice.prefix, database_of(keyspace))) {
          visible.push_back({&keyspace, std::move(advice)});
        }
      }
    }
    rank_advice(visible);
    reply.map(7);
    reply_advice_number(reply, "observed_ms", all.duration_ms);
    reply_advice_number(reply, "requests", all.requests);
    reply_advice_nodes(reply, "nodes", answered);
    reply_advice_nodes(reply, "silent_nodes", silent_);
    reply_advice_texts(reply, "notes", notes(session, all));
    reply.bulk("rows");
    reply.array(visible.size());
    for (const auto& row : visible) {
      reply_advice_row(reply, row);
    }
    reply_advice_text(reply, "summary", summarize_advice(visible));
  }

  std::vector<std::string> notes(const Session& session, const Observations& all) const {
    std::vector<std::string> texts;
    texts.reserve(silent_.size() + 4);
    for (const auto node : silent_) {
      texts.push_back(fmt::format(
          "Node {} did not answer, so its requests and their warnings are missing.", node.value()));
    }
    if (all.gaps.has_overflowed) {
      texts.emplace_back("The table of prefixes is full. Further ones count as other keys.");
    }
    if (session.login.user == nullptr || !may_read_whole_prefix(*session.login.user, "")) {
      texts.emplace_back("Prefixes are listed only if you may read all of their keys.");
    }
    texts.emplace_back(
        "These are estimates from past traffic, not bounds. The advisor cannot tell whether your "
        "application tolerates a stale read.");
    return texts;
  }

  const AdviseCommand::Deps& deps_;
  bool resets_;
  std::vector<NodeId> silent_;  // the other members, until their answers are taken
};

}  // namespace

Result<RequestPtr> AdviseCommand::make_request(Args args) const {
  constexpr SubcommandForm kForms[] = {{"RESET", 2, 2}};
  const bool resets = args.size() > 1;
  if (const auto form = resets ? check_subcommand(args, kForms) : ByteView(); !form) {
    return std::unexpected(form.error());
  }
  return std::make_unique<AdviseRequest>(deps_, resets);
}

void AdviseCommand::on_message(const Query& query, const ObservationsRequest& request) {
  if (request.resets) {
    deps_.sampler.reset();
  }
  deps_.cluster.queries.reply({deps_.runtime.self(), query.from, query.id, std::nullopt,
                               deps_.sampler.observations().encode()});
}

}  // namespace kvorum::node
