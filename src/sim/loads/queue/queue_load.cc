#include "sim/loads/queue/queue_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "sim/loads/cache/cache_load.h"
#include "sim/loads/cluster/slot_map.h"

namespace kvorum::sim {
namespace {

constexpr std::uint32_t kJobQueues = 2;
// Tests rely on what the default seeds up to this one do.
constexpr std::uint64_t kLastSeedWithoutPipelinedPops = 100;
constexpr Duration kProducerPause = 250ms;  // mean, between bursts
constexpr Duration kConsumerPause = 100ms;  // mean
constexpr std::array<std::uint64_t, 5> kBlockTimeoutsMs = {0, 0, 1, 50, 1000};
constexpr std::array<ByteView, 12> kQueueErrors = {
    "UNKNOWN", "NOLEADER", "TIMEOUT", "LOADING",   "REFUSED", "DISKFULL",
    "BUSY",    "OOM",      "NOGROUP", "BUSYGROUP", "MOVED",   "CLUSTERDOWN"};

void draw_consumers(Options& options) {
  Draw draw(chance_of(options.seed, "queues"));
  options.consumers = draw.maybe(15, {2, 6, 12});
  if (options.consumers > 0 && options.seed > kLastSeedWithoutPipelinedPops) {
    options.pipelined_pops = draw.maybe(40, {30, 70});
  }
}

void exclude_consumers(Options& options) {
  options.consumers =
      options.lose_majority_ms > 0 || evicts_any_key(options) ? 0 : options.consumers;
}

// A paused pop times out although its queue has jobs.
bool may_pause_workers(const Options& options) {
  return options.disk_full_ms > 0 || options.full_disks > 0 || options.eviction > 0;
}

}  // namespace

JobQueue QueueLoad::queue_of(std::uint32_t client) const {
  const auto first_kind = chance_of(options_.seed, "queue kinds").below(JobQueue::kKinds);
  const auto queue = client % kJobQueues;
  // Pops share a commit only within a partition.
  return {static_cast<JobQueue::Kind>((first_kind + queue) % JobQueue::kKinds),
          options_.pipelined_pops > 0 ? fmt::format("{{queues}}{}", queue)
                                      : fmt::format("{{queue{}}}", queue)};
}

void QueueLoad::start() {
  const auto count = options_.consumers == 0 ? 0 : kJobQueues + bound_of(options_.consumers);
  for (std::uint32_t i = 0; i < count; ++i) {
    pause(clients_.emplace_back(Client{i, queue_of(i),
                                       i < kJobQueues ? Task::kProduce : Task::kConsume,
                                       chance_of(options_.seed, "queue client", i)}),
          kConsumerPause);
  }
}

std::string QueueLoad::unfinished() const {
  std::string why;  // of the last client, since producers wait for consumers
  for (const auto& client : clients_) {
    if (client.task != Task::kDone && clients_.is_running(client)) {
      why = fmt::format("a client of node {} still waits for {}", client.node.value(),
                        fmt::join(client.request, " "));
    }
  }
  return why;
}

void QueueLoad::report(Outcome& outcome) {
  outcome.queue_history = std::move(history_);
  outcome.counts["jobs delivered"] = delivered_;
}

void QueueLoad::pause(Client& client, Duration mean) {
  clients_.wait(client, Duration(1) + draw_exponential(client.random, mean));
}

void QueueLoad::send_next(Client& client) {
  const auto consumes = [&](const Client& other) {
    return other.task == Task::kConsume && clients_.is_running(other) &&
           (other.queue.key == client.queue.key || options_.pipelined_pops > 0);
  };
  if (stopping_ && client.task == Task::kProduce &&
      std::none_of(clients_.begin(), clients_.end(), consumes)) {
    client.task = Task::kDrain;
  }
  if (!caller_.is_open(client.conn) && !connect(client)) {
    return pause(client, kBackOff);
  }
  client.record = {};
  client.record.client = client.number;
  client.record.op = client.task == Task::kProduce ? HistoryOp::kEnqueue : HistoryOp::kDequeue;
  client.record.key = client.queue.key;
  client.record.node = client.node.value();
  client.record.start_ns = cluster_.now().time_since_epoch().count();
  client.request = next_request(client);
  client.is_impatient = !stopping_ && client.random.chance(1, 20);
  const auto timeout =
      client.is_impatient ? draw_exponential(client.random, 2ms) : Caller::kNoTimeout;
  if (options_.pipelined_pops > 0 && client.task == Task::kConsume && !client.creates_group &&
      queue_of(client.number + 1).kind != JobQueue::Kind::kStreamGroup &&
      client.random.below(100) < bound_of(options_.pipelined_pops)) {
    return send_behind_pop(client, timeout);
  }
  caller_.send(client.conn, client.request, timeout,
               [this, &client](const wire::Reply& reply) { finish(client, reply); });
}

void QueueLoad::send_behind_pop(Client& client, Duration timeout) {
  // The two pops overlap, so the history has the first one under a client number of its own.
  const auto ahead = std::make_shared<Client>(client);
  ahead->queue = queue_of(client.number + 1);
  ahead->record.client =
      client.number + kJobQueues + static_cast<std::uint32_t>(options_.consumers);
  ahead->record.key = ahead->queue.key;
  ahead->request = next_request(*ahead);
  caller_.send_all(client.conn, std::array{ahead->request, client.request}, timeout,
                   [this, &client, ahead](const wire::Reply& reply) {
                     if (ahead->task == Task::kDone) {
                       return finish(client, reply);
                     }
                     accept(*ahead, reply);
                     ahead->task = Task::kDone;
                   });
}

bool QueueLoad::connect(Client& client) {
  client.node =
      NodeId(1 + static_cast<std::uint32_t>(client.random.below(bound_of(options_.nodes))));
  client.conn = caller_.open(client.node);
  return client.conn != 0;
}

JobQueue::Args QueueLoad::next_request(Client& client) {
  if (client.creates_group) {
    return client.queue.create_group();
  }
  switch (client.task) {
    case Task::kProduce:
      client.record.value = job_name(next_job_);
      return client.queue.enqueue(next_job_++);
    case Task::kConsume:
      return client.queue.dequeue(
          client.random, kBlockTimeoutsMs.at(client.random.below(kBlockTimeoutsMs.size())));
    case Task::kDrain:
      return client.queue.dequeue(client.random, may_pause_workers(options_) ? 2000 : 1);
    default:
      return client.queue.read_kept();
  }
}

bool QueueLoad::accept(Client& client, const wire::Reply& reply) {
  const bool ok = !reply.is_error();
  const auto error = ok ? "" : reply.text;
  if (!ok && !client.is_impatient) {
    world_.call_loads(&Load::on_client_error, reply.text);
  }
  const auto code = error.substr(0, error.find(' '));
  const auto jobs = ok ? jobs_in(reply) : std::vector<std::string>();
  const bool dequeues =
      !client.creates_group && (client.task == Task::kConsume || client.task == Task::kDrain);
  // Every dequeue is a blocking command, which loses its connection instead.
  const bool is_forbidden = dequeues && code == "NOLEADER";
  if (ok ? dequeues && jobs.size() != (reply.is_nil() ? 0 : 1)
         : is_forbidden || std::ranges::count(kQueueErrors, code) == 0) {
    cluster_.fail(Failure::kSafety, "replies",
                  fmt::format("unexpected reply to {} {}", fmt::join(client.request, " "), error));
    return false;
  }
  client.record.ended = ok ? Ended::kOk : code == "UNKNOWN" ? Ended::kUnknown : Ended::kFailed;
  client.record.err = code;
  client.record.end_ns = cluster_.now().time_since_epoch().count();
  if (!std::exchange(client.creates_group, code == "NOGROUP")) {
    record(client, jobs);
  }
  return true;
}

void QueueLoad::finish(Client& client, const wire::Reply& reply) {
  if (!accept(client, reply)) {
    return;
  }
  const bool ok = !reply.is_error();
  if (const auto owner = redirect_target(ok ? "" : reply.text, options_.nodes)) {
    caller_.close(client.conn);
    client.node = *owner;
    client.conn = caller_.open(*owner);
  }
  const bool produces = client.task == Task::kProduce;
  const bool at_once = ok && ((stopping_ && !produces) || client.random.chance(2, 3));
  pause(client, at_once ? Duration() : produces ? kProducerPause : kConsumerPause);
}

void QueueLoad::record(Client& client, const std::vector<std::string>& jobs) {
  auto& entry = client.record;
  const bool ok = entry.ended == Ended::kOk;
  if (client.task != Task::kReadKept) {
    if (!jobs.empty()) {
      entry.value = jobs.front();
      ++delivered_;
    }
    history_.push_back(entry);
    if (ok && jobs.empty() && client.task == Task::kConsume && may_pause_workers(options_)) {
      history_.back().ended = Ended::kFailed;
    }
  }
  entry.key = client.queue.kept_key();
  if (client.task == Task::kProduce && client.queue.keeps_jobs()) {
    history_.push_back(entry);
  } else if (client.task == Task::kDrain && ok && jobs.empty()) {
    client.task = client.queue.keeps_jobs() ? Task::kReadKept : Task::kDone;
  } else if (client.task == Task::kReadKept && ok) {
    for (std::size_t i = 0; i <= jobs.size(); ++i) {  // one dequeue after another, until empty
      entry.start_ns = ++entry.end_ns;
      entry.value = i < jobs.size() ? std::optional(jobs[i]) : std::nullopt;
      history_.push_back(entry);
    }
    client.task = Task::kDone;
  }
}

const LoadType kQueueLoad = {
    .draw = draw_consumers, .exclude = exclude_consumers, .create = create_load<QueueLoad>};

}  // namespace kvorum::sim
