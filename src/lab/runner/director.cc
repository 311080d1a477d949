#include "lab/runner/director.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "check/judge.h"
#include "lab/analysis/conflict_losses.h"
#include "lab/analysis/expect.h"
#include "lab/runner/fault_log.h"
#include "lab/runner/quiet.h"
#include "lab/runner/quorums.h"
#include "lab/runner/requests.h"
#include "lab/scenario/form.h"
#include "lab/scenario/scenario_words.h"

namespace kvorum::lab {
namespace {

constexpr Duration kLeastPatience = 15s;
constexpr Duration kQuietPatience = 60s;
constexpr Duration kLeaderMoveTimeout = 60s;
// A scenario that does not wait until it is quiet is looked at all the same, if it takes no longer.
constexpr Duration kMoment = 2s;
constexpr std::size_t kFewKeys = 100;
constexpr Duration kTurn = 20ms;  // between looks at what timed faults wait for
constexpr std::uint32_t kFinalClients =
    1'000'000;  // those of the final reads are numbered from here

std::string in_us(Duration time) {
  return fmt::format("{}us", std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

// One play: what its parts share.
class Director {
 public:
  Director(const Scenario& scenario, Venue& venue, const PlayOptions& options)
      : scenario_(scenario), venue_(venue), options_(options), timed_(scenario.faults) {
    std::stable_sort(timed_.begin(), timed_.end(),
                     [](const TimedFault& a, const TimedFault& b) { return a.at < b.at; });
  }

  Result<RunRecord> run();

 private:
  Result<void> set_up();
  Result<void> place_leader();
  Result<void> allow_follower_leases();
  bool is_main_leaderless() const;
  Result<ExpandedFault> put_links(const std::string& words);
  Result<void> put_delays();
  Result<void> attend(Recorder& recorder, std::size_t clients);
  Duration turn(Duration now) const;
  Result<void> act(Recorder& recorder, const FaultAction& action);
  Result<void> act_on_links(Recorder& recorder, const std::string& words);
  Result<NodeId> find_leader();
  Result<void> end(RunRecord& record);
  void count_conflicts(RunRecord& record);

  const Scenario& scenario_;
  Venue& venue_;
  const PlayOptions& options_;
  std::vector<TimedFault> timed_;  // those to come, by their times
  FaultLog faults_;
};

Result<void> Director::set_up() {
  for (const auto& [key, value] : scenario_.initial) {
    if (const auto put = venue_.ask({"SET", key, value}, false); !put) {
      return std::unexpected(put.error());
    }
  }
  if (!scenario_.initial.empty()) {
    const auto quiet = wait_until_quiet(venue_, scenario_, kQuietPatience);
    if (!quiet) {
      return std::unexpected(quiet.error());
    }
  }
  return place_leader().and_then([this] { return allow_follower_leases(); }).and_then([this] {
    return put_delays();
  });
}

bool Director::is_main_leaderless() const {
  const auto formation = form(scenario_);
  return formation && formation->main.leaderless();
}

Result<void> Director::allow_follower_leases() {
  if (!scenario_.follower_leases || is_main_leaderless()) {
    return {};
  }
  const auto altered = venue_.ask({"KV.KEYSPACE", "ALTER", "main", "leaseholders=all"}, true);
  return altered ? Result<void>() : std::unexpected(altered.error());
}

Result<void> Director::place_leader() {
  if (scenario_.leaders.empty() || is_main_leaderless()) {
    return {};
  }
  const auto option = fmt::format("leaders={}", fmt::join(scenario_.leaders, ","));
  if (const auto altered = venue_.ask({"KV.KEYSPACE", "ALTER", "main", option}, true); !altered) {
    return std::unexpected(altered.error());
  }
  auto zones = scenario_.node_zones();
  const auto& home = scenario_.leaders.front();
  const auto deadline = venue_.now() + kLeaderMoveTimeout;
  while (zones[venue_.leader().value_or(NodeId())] != home) {
    if (auto fine = venue_.look(); !fine) {
      return fine;
    }
    if (venue_.now() >= deadline) {
      return fail(ErrorCode::kTimeout, "the leader did not move to zone {}", home);
    }
    venue_.pause(kTurn);
  }
  return {};
}

Result<ExpandedFault> Director::put_links(const std::string& words) {
  auto command = parse_links(scenario_, words);
  if (!command) {
    return command;
  }
  if (auto put = venue_.put_links(*command, words); !put) {
    return std::unexpected(std::move(put.error()));
  }
  return command;
}

// Evenly from [least, most] is the middle and as much to either side.
Result<void> Director::put_delays() {
  for (const auto& link : scenario_.delays) {
    if (link.from == link.to) {
      continue;  // what a node tells itself takes no message
    }
    const auto middle = (link.delay.least + link.delay.most) / 2;
    const auto words = fmt::format("delay {} {} {} jitter {}{} oneway seed {}", link.from.value(),
                                   link.to.value(), in_us(middle), in_us(link.delay.most - middle),
                                   scenario_.fifo ? "" : " unordered", options_.seed);
    if (auto put = put_links(words); !put) {
      return std::unexpected(std::move(put.error()));
    }
  }
  return {};
}

Result<NodeId> Director::find_leader() {
  const auto deadline = venue_.now() + patience_of(scenario_);
  while (venue_.now() < deadline) {
    if (auto fine = venue_.look(); !fine) {
      return std::unexpected(std::move(fine.error()));
    }
    if (const auto leader = venue_.leader()) {
      return *leader;
    }
    venue_.pause(kTurn);
  }
  return fail(ErrorCode::kNoLeader, "the fault needs a leader, and none was found");
}

Result<void> Director::act_on_links(Recorder& recorder, const std::string& words) {
  recorder.add_fault(FaultVerb::kLinks, NodeId(), words);
  const auto asked_ns = recorder.now_ns();
  const auto fault = put_links(words);
  if (!fault) {
    return std::unexpected(fault.error());
  }
  // A span covers only the time in which the fault is certainly in effect.
  const auto done_ns = recorder.now_ns();
  for (const auto& command : fault->commands) {
    faults_.links(command, words, command.verb == FaultCommand::Verb::kRule ? done_ns : asked_ns);
  }
  return {};
}

Result<void> Director::act(Recorder& recorder, const FaultAction& action) {
  if (action.verb == FaultVerb::kLinks) {
    return act_on_links(recorder, action.words);
  }
  auto node = action.node;
  if (!node) {
    const auto leader = find_leader();
    if (!leader) {
      return std::unexpected(leader.error());
    }
    node = *leader;
  }
  auto nodes = action.rest_of_zone;
  nodes.insert(nodes.begin(), *node);
  for (const auto one : nodes) {
    const auto text = fmt::format("{} node {}", to_string(action.verb), one.value());
    recorder.add_fault(action.verb, one, text);
    faults_.node(action.verb, one, recorder.now_ns());
    if (auto done = venue_.act(action.verb, one); !done) {
      return done;
    }
  }
  return {};
}

// Until the next look at timed faults, or the time of the next one.
Duration Director::turn(Duration now) const {
  for (const auto& fault : timed_) {
    if (fault.at > now) {
      return std::min(kTurn, fault.at - now);
    }
  }
  return kTurn;
}

// Faults when they are due, until all clients are done.
Result<void> Director::attend(Recorder& recorder, std::size_t clients) {
  while (!recorder.all_finished(clients)) {
    if (auto fine = venue_.look(); !fine) {
      return fine;
    }
    const Duration now(recorder.now_ns());
    const auto due = std::find_if(timed_.begin(), timed_.end(), [&](const TimedFault& fault) {
      return fault.at <= now && (!fault.after || recorder.has_happened(*fault.after));
    });
    if (due != timed_.end()) {
      const auto action = due->action;
      timed_.erase(due);
      if (auto done = act(recorder, action); !done) {
        return done;
      }
      continue;
    }
    venue_.attend(turn(now));
    if (const auto wanted = recorder.take_wanted()) {
      if (auto done = act(recorder, wanted->action); !done) {
        return done;
      }
      recorder.granted(*wanted);
    }
  }
  return {};
}

// All faults go; then what the replicas hold.
Result<void> Director::end(RunRecord& record) {
  record.faults = faults_.take(record.took_ns);
  record_quorums(record);
  if (auto mended = venue_.mend(); !mended) {
    return mended;
  }
  if (const auto healed = put_links("reset"); !healed) {
    return std::unexpected(healed.error());
  }
  const bool asked = scenario_.until_quiet;
  // If no client saw a value, only the final values give a model something to check.
  const bool needed = asked || ((scenario_.expect.model || scenario_.expect.violates) &&
                                check::observes_nothing(history_of(record)));
  if (!needed && keys_of(scenario_).size() > kFewKeys) {
    return {};
  }
  const auto held = wait_until_quiet(venue_, scenario_,
                                     needed ? kQuietPatience + patience_of(scenario_) : kMoment);
  if (!held) {
    return asked || !venue_.look() ? std::unexpected(held.error()) : Result<void>();
  }
  const auto last = record.history.empty() ? 0 : record.took_ns + 1;
  for (const auto& one : *held) {
    HistoryRecord read;
    read.client = kFinalClients + one.node.value();
    read.final = true;
    read.key = one.key;
    read.value = one.value;
    read.node = one.node.value();
    read.start_ns = read.end_ns = last;
    record.rest.push_back(std::move(read));
  }
  if (needed) {
    record.history.insert(record.history.end(), record.rest.begin(), record.rest.end());
  }
  return {};
}

void Director::count_conflicts(RunRecord& record) {
  std::vector<wire::Reply> lists;
  for (std::uint32_t id = 1; id <= scenario_.nodes; ++id) {
    auto list = venue_.ask_node(NodeId(id), {"KV.CONFLICTS"});
    if (!list) {
      return;
    }
    lists.push_back(std::move(*list));
  }
  record.conflict_losses = count_conflict_losses(record.history, lists);
}

Result<RunRecord> Director::run() {
  if (const auto ready = set_up(); !ready) {
    return std::unexpected(ready.error());
  }
  const auto cast = cast_of(scenario_, options_.seed);
  RunRecord record;
  record.scenario = scenario_;
  record.seed = options_.seed;
  record.began_ms = venue_.wall_ms();
  record.origin = venue_.now();
  Recorder recorder(options_.tell,
                    [this, began = record.origin] { return (venue_.now() - began).count(); });
  venue_.begin(cast, recorder);
  const auto attended = attend(recorder, cast.size());
  recorder.stop();
  venue_.dismiss();
  recorder.take(record);
  if (!attended) {
    return std::unexpected(attended.error());
  }
  if (const auto ended = end(record); !ended) {
    return std::unexpected(ended.error());
  }
  if (options_.count_conflicts) {
    count_conflicts(record);
  }
  return record;
}

}  // namespace

const char* to_string(FaultVerb verb) {
  switch (verb) {
    case FaultVerb::kKill:
      return "kill";
    case FaultVerb::kStop:
      return "stop";
    case FaultVerb::kRestart:
      return "restart";
    case FaultVerb::kPause:
      return "pause";
    case FaultVerb::kResume:
      return "resume";
    case FaultVerb::kLinks:
      break;
  }
  return "links";
}

Result<ExpandedFault> parse_links(const Scenario& scenario, const std::string& words) {
  const auto parts = split_words(words);
  const std::vector<ByteView> views(parts.begin(), parts.end());
  return expand_fault(views, scenario.node_zones());
}

Duration patience_of(const Scenario& scenario) {
  Duration most{};
  for (const auto& link : scenario.delays) {
    most = std::max(most, link.delay.most);
  }
  return kLeastPatience + 40 * most;
}

Result<RunRecord> conduct(const Scenario& scenario, Venue& venue, const PlayOptions& options) {
  return Director(scenario, venue, options).run();
}

}  // namespace kvorum::lab
