#include "lab/runner/play.h"

#include <chrono>
#include <functional>
#include <thread>

#include "lab/runner/actor.h"
#include "lab/runner/director.h"
#include "lab/runner/node_lanes.h"
#include "lab/runner/node_watch.h"
#include "lab/runner/requests.h"

namespace kvorum::lab {
namespace {

using SteadyClock = std::chrono::steady_clock;

// Real processes; every client is a thread of its own.
class Threads final : public Venue {
 public:
  Threads(const Scenario& scenario, Stage& stage, const PlayOptions& options)
      : scenario_(scenario), stage_(stage), options_(options) {}

  Duration now() override { return SteadyClock::now().time_since_epoch(); }
  std::int64_t wall_ms() override {
    const auto wall = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(wall).count();
  }
  void pause(Duration time) override { std::this_thread::sleep_for(time); }
  Result<void> look() override {
    return stage_.interrupted() ? fail(ErrorCode::kGeneric, "interrupted") : Result<void>();
  }

  Result<wire::Reply> ask(const std::vector<std::string>& words, bool is_read) override {
    return stage_.ask(words, is_read ? client::Repeat::kHarmless : client::Repeat::kNever);
  }
  Result<wire::Reply> ask_node(NodeId node, const std::vector<std::string>& words) override {
    client::Client client({.endpoints = {stage_.endpoints().at(node.value() - 1)}});
    const std::vector<ByteView> views(words.begin(), words.end());
    auto reply = client.call(views, client::Repeat::kHarmless);
    return reply ? no_error(words, std::move(*reply)) : reply;
  }
  Result<wire::Reply> search(const std::string& key) override { return stage_.search(key); }
  Result<void> put_links(const ExpandedFault& fault, const std::string& words) override {
    return stage_.put_links(fault, words);
  }
  std::optional<NodeId> leader() override { return stage_.leader(); }
  Result<void> act(FaultVerb verb, NodeId node) override { return stage_.act(verb, node); }
  Result<void> mend() override { return stage_.mend(); }

  void begin(const std::vector<ScenarioClient>& cast, Recorder& recorder) override;
  void attend(Duration at_most) override {
    recorder_->wait(
        [this] { return recorder_->wants() || recorder_->all_finished(actors_.size()); }, at_most);
  }
  void dismiss() override;

  // After the play.
  void take(RunRecord& record);

 private:
  const Scenario& scenario_;
  Stage& stage_;
  const PlayOptions& options_;
  Recorder* recorder_ = nullptr;
  ActorHost host_;
  std::vector<Actor> actors_;
  std::vector<std::jthread> threads_;
  std::optional<NodeWatch> watch_;
};

void Threads::begin(const std::vector<ScenarioClient>& cast, Recorder& recorder) {
  recorder_ = &recorder;
  if (auto keys = keys_of(scenario_);
      options_.watch && stage_.sampler() != nullptr && fits_picture(keys)) {
    watch_.emplace(stage_.endpoints(), *stage_.sampler(), std::move(keys),
                   [&recorder] { return recorder.now_ns(); });
  }
  host_ = {.nodes = {.endpoints = stage_.endpoints(), .request_timeout = patience_of(scenario_)},
           .dialect = &stage_.dialect(),
           .wait = std::bind_front(&Recorder::wait, &recorder)};
  actors_.reserve(cast.size());
  for (const auto& client : cast) {
    actors_.emplace_back(scenario_, client, options_.seed, host_, recorder);
  }
  for (auto& actor : actors_) {
    threads_.emplace_back([&actor] { actor.run(); });
  }
}

void Threads::dismiss() {
  if (stage_.interrupted()) {
    for (std::uint32_t id = 1; id <= scenario_.nodes; ++id) {
      static_cast<void>(
          stage_.act(FaultVerb::kKill, NodeId(id)));  // so that no client waits for an answer
    }
  }
  threads_.clear();
  if (watch_) {
    watch_->end();
  }
}

void Threads::take(RunRecord& record) {
  record.system = stage_.system();
  if (watch_) {
    watch_->take(record);
  } else if (options_.watch && stage_.sampler() == nullptr) {
    add_trace(stage_.read_trace(), record);
  }
}

}  // namespace

Result<RunRecord> play(const Scenario& scenario, Stage& stage, const PlayOptions& options) {
  if (options.watch) {
    stage.restart_trace();
  }
  Threads venue(scenario, stage, options);
  auto record = conduct(scenario, venue, options);
  if (record) {
    venue.take(*record);
  }
  return record;
}

}  // namespace kvorum::lab
