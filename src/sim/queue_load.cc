#include "sim/queue_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "sim/chance.h"
#include "wire/resp.h"

namespace kvorum::sim {
namespace {

constexpr std::uint32_t kJobQueues = 2;
constexpr Duration kProducerPause = 250ms;  // mean, between bursts
constexpr Duration kConsumerPause = 100ms;  // mean
constexpr Duration kQueueKeepAlive = 1s;
constexpr std::array<std::uint64_t, 5> kBlockTimeoutsMs = {0, 0, 1, 50, 1000};
constexpr std::array<ByteView, 10> kQueueErrors = {"UNKNOWN", "NOLEADER", "TIMEOUT", "LOADING",
                                                   "REFUSED", "DISKFULL", "BUSY",    "OOM",
                                                   "NOGROUP", "BUSYGROUP"};

}  // namespace

void QueueLoad::start() {
  const auto first_kind = chance_of(options_.seed, "queue kinds").below(JobQueue::kKinds);
  const auto count = options_.consumers == 0 ? 0 : kJobQueues + bound_of(options_.consumers);
  for (std::uint32_t i = 0; i < count; ++i) {
    const auto queue = i % kJobQueues;
    const auto kind = static_cast<JobQueue::Kind>((first_kind + queue) % JobQueue::kKinds);
    clients_.push_back({i,
                        {kind, fmt::format("{{queue{}}}", queue)},
                        i < kJobQueues ? Task::kProduce : Task::kConsume,
                        chance_of(options_.seed, "queue client", i)});
    pause(clients_.back(), kConsumerPause);
  }
}

std::string QueueLoad::unfinished() const {
  const auto client = std::find_if(clients_.rbegin(), clients_.rend(),
                                   [](const Client& one) { return one.task != Task::kDone; });
  return client == clients_.rend()
             ? std::string()
             : fmt::format("a client of node {} still waits for {}", client->node.value(),
                           fmt::join(client->request, " "));
}

void QueueLoad::reply(std::uint64_t conn, ByteView bytes) {
  auto* client = find(conn);
  if (client == nullptr) {
    return;
  }
  client->parser->feed(bytes);
  const auto reply = client->parser->next();
  if (!reply || !client->waits) {
    return fail_(fmt::format("queue client {} got unexpected bytes", client->number));
  }
  if (const auto& complete = *reply) {
    finish(*client, &*complete);
  }
}

void QueueLoad::hung_up(std::uint64_t conn) {
  if (auto* client = find(conn)) {
    client->conn = 0;
    if (client->waits) {
      finish(*client, nullptr);
    }
  }
}

void QueueLoad::pause(Client& client, Duration mean) {
  events_.after(Duration(1) + draw_exponential(client.random, mean),
                [this, &client] { send_next(client); });
}

void QueueLoad::send_next(Client& client) {
  const auto consumes = [&](const Client& other) {
    return other.task == Task::kConsume && other.queue.key == client.queue.key;
  };
  if (stopping_ && client.task == Task::kConsume) {
    client.task = Task::kDone;
  } else if (stopping_ && client.task == Task::kProduce &&
             std::none_of(clients_.begin(), clients_.end(), consumes)) {
    client.task = Task::kDrain;
  }
  if (client.task == Task::kDone) {
    return;
  }
  if (client.conn == 0 && !connect(client)) {
    return pause(client, kBackOff);
  }
  client.record = {};
  client.record.client = client.number;
  client.record.op = client.task == Task::kProduce ? HistoryOp::kEnqueue : HistoryOp::kDequeue;
  client.record.key = client.queue.key;
  client.record.node = client.node.value();
  client.record.start_ns = events_.now().time_since_epoch().count();
  client.request = next_request(client);
  client.waits = true;
  ++client.requests;
  Bytes bytes;
  wire::append_request(std::vector<ByteView>(client.request.begin(), client.request.end()), bytes);
  access_.request(client.conn, std::move(bytes));
  const bool impatient = !stopping_ && client.random.chance(1, 20);
  watch(client, impatient ? events_.now() + draw_exponential(client.random, 2ms) : Instant::max());
}

bool QueueLoad::connect(Client& client) {
  client.node =
      NodeId(1 + static_cast<std::uint32_t>(client.random.below(bound_of(options_.nodes))));
  if (!access_.connect(client.node, next_conn_)) {
    return false;
  }
  client.conn = next_conn_++;
  client.parser = std::make_unique<wire::ReplyParser>();
  return true;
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
      return client.queue.dequeue(client.random, 1);
    default:
      return client.queue.read_kept();
  }
}

void QueueLoad::watch(Client& client, Instant give_up) {
  const auto when = std::min(give_up, events_.now() + kQueueKeepAlive);
  events_.at(when, [this, &client, give_up, request = client.requests] {
    if (!client.waits || client.requests != request) {
      return;
    }
    if (events_.now() >= give_up) {
      access_.disconnect(client.conn);
      return hung_up(client.conn);
    }
    access_.request(client.conn, {});
    watch(client, give_up);
  });
}

void QueueLoad::finish(Client& client, const wire::Reply* reply) {
  client.waits = false;
  const bool ok = reply != nullptr && !reply->is_error();
  const auto error = ok ? "" : reply == nullptr ? "UNKNOWN" : reply->text;
  const auto code = error.substr(0, error.find(' '));
  const auto jobs = ok ? jobs_in(*reply) : std::vector<std::string>();
  const bool dequeues =
      !client.creates_group && (client.task == Task::kConsume || client.task == Task::kDrain);
  if (ok ? dequeues && jobs.size() != (reply->is_nil() ? 0 : 1)
         : std::find(kQueueErrors.begin(), kQueueErrors.end(), code) == kQueueErrors.end()) {
    return fail_(fmt::format("unexpected reply to {} {}", fmt::join(client.request, " "), error));
  }
  client.record.ended = ok ? Ended::kOk : code == "UNKNOWN" ? Ended::kUnknown : Ended::kFailed;
  client.record.err = code;
  client.record.end_ns = events_.now().time_since_epoch().count();
  if (!std::exchange(client.creates_group, code == "NOGROUP")) {
    record(client, jobs);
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

QueueLoad::Client* QueueLoad::find(std::uint64_t conn) {
  const auto client = std::find_if(clients_.begin(), clients_.end(),
                                   [conn](const Client& one) { return one.conn == conn; });
  return client == clients_.end() ? nullptr : &*client;
}

}  // namespace kvorum::sim
