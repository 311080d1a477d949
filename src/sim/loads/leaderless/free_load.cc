#include "sim/loads/leaderless/free_load.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/parse.h"
#include "dynamo/records/client_context.h"
#include "model/keyspaces/keyspace.h"
#include "sim/loads/leaderless/free_client.h"
#include "wire/resp.h"

namespace kvorum::sim {
namespace {

using Type = wire::Reply::Type;

// Errors that a correct store may answer a correct request with.
constexpr std::array<ByteView, 12> kFreeExpected = {"UNKNOWN",    "DISKFULL", "TIMEOUT", "NOQUORUM",
                                                    "CLOCK",      "BUSY",     "LOADING", "SIBLINGS",
                                                    "NOKEYSPACE", "NOLEADER", "STALE",   "LOST"};

std::vector<std::string> words(const char* text) {
  std::vector<std::string> out(1);
  for (; *text != '\0'; ++text) {
    if (*text == ' ') {
      out.emplace_back();
    } else {
      out.back() += *text;
    }
  }
  return out;
}

// A receipt's field; empty: it has none.
std::string field(const wire::Reply& receipt, ByteView name) {
  for (std::size_t i = 0; i + 1 < receipt.elements.size(); i += 2) {
    if (receipt.elements[i].text == name) {
      return receipt.elements[i + 1].text;
    }
  }
  return {};
}

// An answer and its receipt, if it came with one.
struct WithReceipt {
  const wire::Reply& reply;
  const wire::Reply* receipt = nullptr;
};
WithReceipt answer_of(const wire::Reply& reply, const std::vector<std::string>& args) {
  const bool with =
      args.front() == "KV.RECEIPT" && reply.type == Type::kArray && reply.elements.size() == 2;
  return with ? WithReceipt{reply.elements[0], &reply.elements[1]} : WithReceipt{reply};
}

void collect_values(const wire::Reply& reply, std::set<std::string>& values) {
  if (reply.type == Type::kBulk) {
    values.insert(reply.text);
  }
  for (const auto& element : reply.elements) {
    collect_values(element, values);
  }
}

}  // namespace

std::optional<Dot> parse_dot(const std::string& text) {
  const auto first = text.find(':');
  const auto second = text.find(':', first + 1);
  if (text.empty() || text.front() != 'n' || second == std::string::npos) {
    return std::nullopt;
  }
  const ByteView view = text;
  const auto node = parse_number<std::uint32_t>(view.substr(1, first - 1));
  const auto life = parse_number<std::uint64_t>(view.substr(first + 1, second - first - 1), 16);
  const auto counter = parse_number<std::uint64_t>(view.substr(second + 1));
  if (!node || !life || !counter) {
    return std::nullopt;
  }
  return Dot{{NodeId(*node), Incarnation(*life)}, *counter};
}

FreeLoad::FreeLoad(World& world, Acked acked, Answered answered)
    : Load(world),
      events_(cluster_.events()),
      trace_(cluster_.trace()),
      acked_(std::move(acked)),
      answered_(std::move(answered)),
      clients_(
          caller_,
          [this](const Client&) { return stopping_ || issued_ >= options_.free_operations; },
          [this](Client& client) { step(client); }) {}

FreeLoad::~FreeLoad() = default;

void FreeLoad::start() {
  for (std::int64_t i = 0; i < options_.free_clients + options_.sweepers; ++i) {
    const bool sweeps = i >= options_.free_clients;
    auto& client = clients_.emplace_back(options_, static_cast<std::uint32_t>(i), sweeps);
    client.session = next_session_++;
    pause(client);
  }
}

bool FreeLoad::idle() const { return clients_.idle(); }

void FreeLoad::pause(Client& client) {
  auto wait = draw_exponential(client.pauses, std::chrono::microseconds(options_.free_think_us));
  if (std::exchange(client.rebuffed, false)) {
    wait += draw_exponential(client.pauses, kBackOff);
  }
  clients_.wait(client, wait);
}

void FreeLoad::step(Client& client) {
  if (!reach(client)) {
    return clients_.wait(client, kReconnect + draw_exponential(client.moves, kReconnect));
  }
  if (!client.entered) {
    return enter(client);
  }
  const auto burst = 1 + client.requests.below(bound_of(options_.pipeline));
  std::vector<Request> requests;
  for (std::uint64_t i = 0; i < burst && issued_ < options_.free_operations; ++i) {
    ++issued_;
    Prng prng(client.requests.next());
    if (client.talks()) {
      talk(client, prng, requests);
    } else {
      requests.push_back(draw(client, prng));
    }
  }
  if (client.moves_on()) {
    auto& token = requests.emplace_back();
    token.purpose = Purpose::kToken;
    token.args = {"KV.SESSION"};
  }
  send(client, std::move(requests));
}

bool FreeLoad::reach(Client& client) {
  if (client.conn != 0) {
    return true;
  }
  client.node =
      NodeId(1 + static_cast<std::uint32_t>(client.moves.below(bound_of(options_.nodes))));
  const auto conn = next_conn_++;
  if (!cluster_.connect(client.node, conn,
                        {[this, &client](ByteView bytes) { on_received(client, bytes); },
                         [this, &client] { lost(client); },
                         [this, conn](ByteView bytes) { on_sent(conn, bytes); }})) {
    return false;
  }
  client.conn = conn;
  client.entered = false;
  client.parser.emplace();
  return true;
}

// Somebody must create the keyspace; it may be another client, or have been long ago.
void FreeLoad::enter(Client& client) {
  std::vector<Request> requests;
  if (client.space->words != nullptr) {
    auto& create = requests.emplace_back();
    create.purpose = Purpose::kCreate;
    create.args = {"KV.KEYSPACE", "CREATE", client.space->name, "leaderless"};
    const auto more = words(client.space->words);
    create.args.insert(create.args.end(), more.begin(), more.end());
  }
  auto& select = requests.emplace_back();
  select.purpose = Purpose::kSelect;
  select.args = {"SELECT", client.space->name};
  if (!client.token.empty()) {
    auto& resume = requests.emplace_back();
    resume.purpose = Purpose::kResume;
    resume.args = {"KV.SESSION", client.token};
  }
  send(client, std::move(requests));
}

void FreeLoad::send(Client& client, std::vector<Request> requests) {
  Bytes bytes;
  std::vector<ByteView> args;
  for (auto& request : requests) {
    client.last_sent = std::max(events_.now(), client.last_sent + Duration(1));
    request.sent = client.last_sent;
    request.node = client.node;
    if (request.purpose == Purpose::kSweep) {
      request.flushes = swept_generation(*cluster_.servers().at(client.node));
    }
    args.assign(request.args.begin(), request.args.end());
    wire::append_request(args, bytes);
    ++requests_;
    client.open.push_back(std::make_shared<Request>(std::move(request)));
    lines_[client.conn].open.push_back(client.open.back());
  }
  trace_.event(events_.now(), "request", client.number, client.conn, requests.size(), bytes.size());
  cluster_.request(client.conn, std::move(bytes));
  look(client);
}

// Is the oldest request still worth waiting for?
void FreeLoad::look(Client& client) {
  if (client.armed || client.open.empty()) {
    return;
  }
  client.armed = true;
  const auto patience = std::chrono::milliseconds(options_.give_up_ms);
  events_.at(std::max(client.open.front()->sent + patience, events_.now()),
             [this, &client, patience] {
               client.armed = false;
               if (!client.open.empty() && client.open.front()->sent + patience <= events_.now()) {
                 trace_.event(events_.now(), "gives up", client.number, client.conn);
                 cluster_.disconnect(client.conn);
                 lost(client);
               }
               look(client);
             });
}

void FreeLoad::on_sent(std::uint64_t conn, ByteView bytes) {
  auto& line = lines_.at(conn);
  line.parser.feed(bytes);
  for (auto reply = line.parser.next(); reply && *reply; reply = line.parser.next()) {
    if (line.open.empty()) {
      return fail(fmt::format("connection {} got a reply that was not asked for", conn));
    }
    const auto open = std::move(line.open.front());
    line.open.pop_front();
    const auto answer = answer_of(**reply, open->args);
    if (answer.reply.is_error()) {
      if (open->purpose == Purpose::kWork && refused_) {
        refused_({open->writes.empty() ? open->keyspace : open->writes.front().keyspace,
                  answer.reply.text, open->sent});
      }
      check_stop(*open, answer.reply.text);
      continue;
    }
    if (open->purpose == Purpose::kSweep) {
      check_flush(*open);
    }
    FreeAck ack;
    ack.sent = open->sent;
    if (answer.receipt != nullptr) {
      if (open->writes.size() == 1) {  // else it is the first one's
        ack.dot = parse_dot(field(*answer.receipt, "version"));
      }
      ack.stand_ins = field(*answer.receipt, "stand-ins") == "yes";
    }
    for (const auto& write : open->writes) {
      acked_(write, ack);
    }
    answered(*open, answer.reply, answer.receipt);
  }
}

void FreeLoad::answered(const Request& request, const wire::Reply& reply,
                        const wire::Reply* receipt) {
  for (std::size_t i = 0; i < request.reads.size() && !request.counts; ++i) {
    const auto& value = request.reads.size() > 1 ? reply.elements[i] : reply;
    FreeRead read{request.keyspace, request.reads[i], request.r, request.sent, {}, {}, false};
    if (value.type == Type::kBulk && !value.is_nil()) {
      read.value = value.text;
    }
    read.refilling = receipt != nullptr && field(*receipt, "refilling") == "yes";
    if (receipt != nullptr && request.siblings) {
      const auto seen = dynamo::parse_client_context(field(*receipt, "context"));
      CHECK(seen.has_value(), "a context that a server gave");
      read.has_seen = seen->versions;
    }
    answered_(read);
  }
}

void FreeLoad::on_received(Client& client, ByteView bytes) {
  const auto conn = client.conn;
  client.parser->feed(bytes);
  while (client.conn == conn) {
    const auto reply = client.parser->next();
    if (!reply || (*reply && client.open.empty())) {
      return fail(fmt::format("client {} of {} got what it did not ask for", client.number,
                              client.space->name));
    }
    if (!*reply) {
      break;
    }
    const auto open = std::move(client.open.front());
    client.open.pop_front();
    answered(client, *open, **reply);
  }
  if (client.conn == conn && client.open.empty()) {
    if (client.ends_session || (client.moves_on() && client.moves.chance(1, 4))) {
      leave(client);
    }
    pause(client);
  }
}

// All is answered: its session goes on at another node, or ends.
void FreeLoad::leave(Client& client) {
  if (std::exchange(client.ends_session, false)) {
    client.token.clear();
    client.session = next_session_++;
  }
  cluster_.disconnect(client.conn);
  lines_.erase(client.conn);
  client.conn = 0;
}

void FreeLoad::answered(Client& client, const Request& request, const wire::Reply& reply) {
  const auto answer = answer_of(reply, request.args);
  const auto code = ByteView(answer.reply.text).substr(0, answer.reply.text.find(' '));
  const bool error = answer.reply.is_error();
  client.rebuffed = client.rebuffed || (error && request.purpose != Purpose::kCreate);
  if (request.purpose == Purpose::kSelect) {
    client.entered = !error;
  }
  if (request.purpose == Purpose::kToken || request.purpose == Purpose::kResume) {
    if (!error && request.purpose == Purpose::kToken) {
      client.token = answer.reply.text;
    } else if (code == "TOKEN") {
      return fail(fmt::format("{} was answered -{}", client.token, answer.reply.text));
    } else if (error) {  // another session begins
      client.token.clear();
      client.session = next_session_++;
    }
  }
  if (request.purpose != Purpose::kWork) {
    return;
  }
  client.ends_session = client.ends_session || code == "LOST" ||
                        (code == "STALE" && client.talks() && client.moves.chance(1, 10));
  // Not all nodes have met, or there are fewer replicas than it asks for.
  const bool too_early =
      code == "LEVEL" && (client.moves_on() || options_.spares > 0 || options_.member_ms > 0 ||
                          options_.lose_majority_ms > 0);
  if (error && !too_early &&
      std::find(kFreeExpected.begin(), kFreeExpected.end(), code) == kFreeExpected.end()) {
    std::string asked;
    for (const auto& word : request.args) {
      asked += word + ' ';
    }
    return fail(
        fmt::format("{}in {} was answered -{}", asked, client.space->name, answer.reply.text));
  }
  if (client.space->siblings) {
    keep_context(client, request, reply);
  }
  record(client, request, &reply);
}

// Of every reply that has a receipt, even an error, and for each key that the request names.
void FreeLoad::keep_context(Client& client, const Request& request, const wire::Reply& reply) {
  const auto answer = answer_of(reply, request.args);
  if (answer.receipt == nullptr) {
    return;
  }
  if (!request.counts) {
    collect_values(answer.reply, client.known_values);
  }
  const ReceivedContext received{field(*answer.receipt, "context"), events_.now()};
  for (const auto& key : request.reads) {
    client.contexts[key] = received;
  }
  for (const auto& write : request.writes) {
    client.contexts[write.key] = received;
  }
}

void FreeLoad::record(const Client& client, const Request& request, const wire::Reply* reply) {
  if (client.sweeps()) {
    return;
  }
  HistoryRecord record;
  record.client = client.session;
  record.node = client.node.value();
  record.level = request.level;
  record.start_ns = request.sent.time_since_epoch().count();
  record.end_ns = events_.now().time_since_epoch().count();
  const wire::Reply* answer = reply == nullptr ? nullptr : &answer_of(*reply, request.args).reply;
  const bool error = answer != nullptr && answer->is_error();
  const auto add = [&](const std::string& key) {
    record.key = fmt::format("{}/{}", client.space->name, key);
    if (key.front() != 't') {
      history_.push_back(record);
    }
    record.client = next_session_++;  // several keys are not one operation, nor in an order
  };
  const bool unknown = answer == nullptr || answer->text.starts_with("UNKNOWN");
  record.ended = unknown ? Ended::kUnknown : error ? Ended::kFailed : Ended::kOk;
  record.err = error && !unknown ? answer->text : "";
  const auto* receipt = reply == nullptr ? nullptr : answer_of(*reply, request.args).receipt;
  const auto replicas = [receipt](std::size_t count, ByteView exception) {
    const bool exempt = receipt != nullptr && field(*receipt, exception) == "yes";
    return static_cast<std::uint8_t>(exempt ? 0 : count);
  };
  record.quorum.n = static_cast<std::uint8_t>(std::min<std::int64_t>(Keyspace().n, options_.nodes));
  record.quorum.conflict = client.space->siblings ? Conflict::kSiblings : Conflict::kLww;
  for (const auto& write : request.writes) {
    record.quorum.replicas = replicas(write.w, "stand-ins");
    if (const auto dot = receipt == nullptr ? std::nullopt : parse_dot(field(*receipt, "version"));
        dot && write.deletes && write.key.front() != 't') {
      dots_[history_.size()] = *dot;
    }
    record.op = write.deletes ? HistoryOp::kDelete : HistoryOp::kPut;
    record.value = write.deletes ? std::nullopt : std::optional(write.value);
    add(write.key);
  }
  if (answer == nullptr || error || request.counts) {
    return;
  }
  record.op = HistoryOp::kGet;
  record.quorum.replicas = replicas(request.r, "refilling");
  const bool many = request.reads.size() > 1;
  for (std::size_t i = 0; i < request.reads.size(); ++i) {
    const auto& value = many ? answer->elements[i] : *answer;
    if (value.is_nil() || value.type == Type::kBulk) {  // no siblings
      record.value = value.is_nil() ? std::nullopt : std::optional(value.text);
      add(request.reads[i]);
    }
  }
}

// The connection is gone: nobody knows what became of the open requests.
void FreeLoad::lost(Client& client) {
  lines_.erase(client.conn);
  client.conn = 0;
  const bool waited = !client.open.empty();
  for (const auto& open : std::exchange(client.open, {})) {
    if (open->purpose == Purpose::kWork) {
      record(client, *open, nullptr);
    }
  }
  client.session = next_session_++;
  if (waited) {
    pause(client);
  }
}

std::vector<HistoryRecord> FreeLoad::take_history(const LostAt& lost_at) {
  for (auto& client : clients_) {
    for (const auto& open : std::exchange(client.open, {})) {
      if (open->purpose == Purpose::kWork) {
        record(client, *open, nullptr);
      }
    }
  }
  for (std::size_t i = 0; i < history_.size(); ++i) {
    auto& write = history_[i];
    if (write.op == HistoryOp::kGet) {
      continue;
    }
    const auto dot = dots_.find(i);
    if (const auto lost =
            lost_at(write, dot == dots_.end() ? std::nullopt : std::optional(dot->second))) {
      write.quorum.lost_ns = lost->time_since_epoch().count();
    }
  }
  return std::move(history_);
}

}  // namespace kvorum::sim
