#include "app/audit/auditor.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <thread>
#include <utility>

#include "app/audit/node_poller.h"
#include "app/audit/sampler.h"
#include "app/common/draw.h"
#include "app/common/local_cluster/cluster_run.h"
#include "text/counts.h"
#include "text/progress_line.h"

namespace kvorum::app {
namespace {

class Auditor {
 public:
  Auditor(const AuditOptions& options, const client::Endpoint& entry, const MemberTable& members)
      : options_(options), first_members_(members) {
    state_.seed = draw();
    state_.prefix = coverage().prefix = options.prefix;
    state_.sample.values.fill(options.sample.value_or(1));
    sparsest_ = state_.sample;
    coverage().started_ms = std::chrono::system_clock::now().time_since_epoch() / 1ms;
    state_.formations = {members.formation};
    state_.entry_node = members.node;
    state_.entry = entry;
    state_.members = members;
  }

  Result<RecordedAudit> run() {
    while (step() && !await_interrupt()) {
      // Not under the mutex, because a terminal can block.
      for (const auto& line : std::exchange(news_, {})) {
        progress_.print(line);
      }
    }
    stop_pollers();
    if (recorded_nodes() == 0) {
      const auto problem = state_.nodes[state_.entry_node].problem.value_or(
          Error{ErrorCode::kIo, "it is not a member"});
      return fail(problem.code, "no node can be audited; node {}: {}", state_.entry_node.value(),
                  problem.detail);
    }
    if (!shortfall_) {
      shortfall_ = missed_nodes();
    }
    const auto [least, most] = std::ranges::minmax(sparsest_.values);
    coverage().sample = most;
    if (least != most) {
      coverage().class_samples = sparsest_;
    }
    add_notes();
    return RecordedAudit{std::move(state_.history), shortfall_};
  }

 private:
  static constexpr std::size_t kRecordLimit = 5'000'000;
  static constexpr Duration kStepInterval = 50ms;

  // A held SIGHUP arrives even under nohup.
  static bool await_interrupt() {
    struct sigaction hangup{};
    ::sigaction(SIGHUP, nullptr, &hangup);
    const int signal = held_signal(kStepInterval);
    return signal != 0 && (signal != SIGHUP || hangup.sa_handler != SIG_IGN);
  }

  check::positions::Coverage& coverage() { return state_.history.coverage; }

  std::ptrdiff_t recorded_nodes() const {
    return std::ranges::count_if(state_.nodes,
                                 [](const auto& node) { return node.second.was_recorded; });
  }

  // The outage of some nodes for some time is only a gap, so that a failover can pass an audit.
  std::optional<std::string> missed_nodes() {
    bool has_contact = false;
    for (const auto& member : state_.members.members) {
      const auto& node = state_.nodes[member.id];
      if (!node.was_recorded) {
        return fmt::format("node {} was never recorded", member.id.value());
      }
      has_contact = has_contact || !node.problem;
    }
    if (!has_contact) {
      return "no node was being recorded at its end";
    }
    return std::nullopt;
  }

  void add_notes() {
    auto& notes = coverage().notes;
    for (const auto& poller : pollers_) {
      if (state_.members.find(poller.first) == nullptr) {
        notes.push_back(fmt::format("node {} was removed", poller.first.value()));
      }
    }
    if (!options_.sample && coverage().sample > 1) {
      notes.push_back(fmt::format("the sample followed the traffic, between all keys and 1 in {}",
                                  coverage().sample));
    }
    if (shortfall_) {
      notes.push_back("the audit is incomplete: " + *shortfall_);
    }
  }

  // Returns whether the audit continues.
  bool step() {
    std::unique_lock lock(state_.mutex);
    start_pollers();
    if (is_announced_ || state_.nodes.size() == pollers_.size()) {
      if (recorded_nodes() == 0) {
        return false;
      }
      collect_news();
    }
    const auto records = state_.history.records() + state_.history.context_keys.size();
    if (records >= kRecordLimit) {
      shortfall_ = fmt::format("it stopped at the limit of {} records; use --sample or --prefix",
                               with_commas(kRecordLimit));
      return false;
    }
    if (!options_.sample) {
      state_.sample = sampler_.update(state_.now(), state_.history.traffic);
      for (const auto which : kSampleClasses) {
        sparsest_[which] = std::max(sparsest_[which], state_.sample[which]);
      }
    }
    auto text =
        fmt::format("recorded {} of {} requests", with_commas(state_.history.recorded_requests),
                    with_commas(coverage().seen));
    lock.unlock();
    progress_.set_text(std::move(text));
    return state_.now() < options_.duration;
  }

  void start_pollers() {
    for (const auto& member : state_.members.members) {
      if (pollers_.contains(member.id)) {
        continue;
      }
      pollers_[member.id] = std::thread([this, node = member.id] { poll_node(state_, node); });
      if (first_members_.find(member.id) == nullptr) {
        coverage().notes.push_back(
            fmt::format("node {} joined after {} s", member.id.value(), state_.now() / 1s));
      }
    }
  }

  void stop_pollers() {
    {
      const std::lock_guard lock(state_.mutex);
      coverage().duration = state_.now();
      state_.is_ending = true;
    }
    for (auto& poller : pollers_) {
      poller.second.join();
    }
  }

  void collect_news() {
    if (!is_announced_) {
      news_.push_back(fmt::format("Auditing {} of {} for {} s. Ctrl-C ends the audit early.",
                                  recorded_nodes(), counted(pollers_.size(), "node"),
                                  std::chrono::duration<double>(options_.duration).count()));
    }
    for (const auto& [id, node] : state_.nodes) {
      const auto line = node.problem ? fmt::format("node {} is not being recorded: {}", id.value(),
                                                   node.problem->detail)
                                     : fmt::format("node {} is being recorded", id.value());
      if (std::exchange(last_news_[id], line) != line && (is_announced_ || node.problem)) {
        news_.push_back(line);
      }
    }
    is_announced_ = true;
  }

  const AuditOptions& options_;
  const MemberTable& first_members_;
  AuditState state_;
  ClassSampler sampler_;
  BySampleClass<std::uint64_t> sparsest_;
  std::map<NodeId, std::thread> pollers_;
  std::optional<std::string> shortfall_;

  ProgressLine progress_{"connecting"};
  bool is_announced_ = false;
  std::vector<std::string> news_;
  std::map<NodeId, std::string> last_news_;
};

}  // namespace

Result<RecordedAudit> record_audit(const std::vector<client::Endpoint>& endpoints,
                                   const AuditOptions& options) {
  Admin admin(client::Options{.endpoints = endpoints, .request_timeout = 3s});
  return admin.members().and_then([&](const MemberTable& members) {
    return Auditor(options, admin.endpoint(), members).run();
  });
}

}  // namespace kvorum::app
