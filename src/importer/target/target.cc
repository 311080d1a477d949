#include "importer/target/target.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <iterator>
#include <utility>

#include "base/ascii.h"
#include "base/checksum.h"
#include "base/parse.h"
#include "client/error_reply.h"
#include "model/keyspaces/keyspace.h"
#include "wire/resp.h"

namespace kvorum::app::importer {
namespace {

constexpr Duration kTargetConnectTimeout = 10s;
constexpr Duration kTargetReplyTimeout = 60s;
constexpr std::size_t kBatchRequests = 1024;
constexpr std::size_t kBatchBytes = std::size_t{256} << 10;
constexpr std::size_t kBatchesInFlight = 4;
constexpr std::uint32_t kSlotRanges = 16;  // each has a connection
// Larger replies fill a link from one connection, and would take the node's memory from many.
constexpr std::uint64_t kMaxSpreadReplyBytes = 1024;

bool concerns_only_its_command(ByteView error) {
  constexpr std::array<ByteView, 8> kCodes = {"ERR",     "WRONGTYPE", "CROSSSLOT", "BUSYKEY",
                                              "NOGROUP", "BUSYGROUP", "NOSCRIPT",  "INVALIDOBJ"};
  return std::ranges::count(kCodes, error.substr(0, error.find(' '))) > 0;
}

std::int64_t local_time_ms() { return std::chrono::system_clock::now().time_since_epoch() / 1ms; }

Result<wire::Reply> round_trip(client::Connection& connection, Arguments args) {
  Bytes request;
  wire::append_request(args, request);
  return connection.send(request, kTargetReplyTimeout).and_then([&connection] {
    return connection.receive(kTargetReplyTimeout);
  });
}

// The target's policies may allow stale reads. Both types of keyspace accept `quorum`, and an
// ordered one serves it as linearizable. With NO-TOUCH, the advisor does not take the import for
// application traffic. Error replies are ignored, so that a snapshot needs none of these
// permissions.
Result<client::Connection> connect_for_current_reads(const client::Endpoint& endpoint) {
  constexpr ByteView kRequests[][3] = {{"KV.LEVEL", "read", "quorum"},
                                       {"CLIENT", "NO-TOUCH", "ON"},
                                       {"CLIENT", "IMPORT-SOURCE", "ON"}};
  auto connection = client::Connection::open(endpoint, kTargetConnectTimeout);
  if (!connection) {
    return connection;
  }
  for (const auto& args : kRequests) {
    if (const auto reply = round_trip(*connection, args); !reply) {
      return std::unexpected(reply.error());
    }
  }
  return connection;
}

bool sets_idempotency(Arguments request) {
  const auto is_option = [](ByteView word) {
    return same_word(word, "IDMP") || same_word(word, "IDMPAUTO");
  };
  return same_word(request[0], "XCFGSET") || same_word(request[0], "XIDMPRECORD") ||
         (same_word(request[0], "XADD") && std::ranges::any_of(request, is_option));
}

}  // namespace

Result<Target> Target::open(const client::Endpoint& endpoint) {
  auto connection = connect_for_current_reads(endpoint);
  if (!connection) {
    return fail(ErrorCode::kIo, "the target: {}", connection.error().detail);
  }
  Target target(std::move(*connection));
  return target.call({"TIME"}).transform([&target](const wire::Reply& time) {
    if (const auto& parts = time.elements; parts.size() == 2) {
      target.clock_offset_ms_ = parse_number<std::int64_t>(parts[0].text).value_or(0) * 1000 +
                                parse_number<std::int64_t>(parts[1].text).value_or(0) / 1000 -
                                local_time_ms();
    }
    return std::move(target);
  });
}

std::int64_t Target::now_ms() const { return local_time_ms() + clock_offset_ms_; }

// It waits for the reply: if SELECT failed, later writes would go to the wrong database.
void Target::select(std::uint64_t database) {
  if (std::exchange(database_, database) != database) {
    status_ = call({"SELECT", std::to_string(database)}).transform([](const auto&) {});
    choose_write_level();
  }
}

void Target::set_databases(std::set<std::uint64_t> merging, std::optional<std::uint64_t> ordered) {
  merging_ = std::move(merging);
  ordered_ = ordered;
  choose_write_level();
}

bool Target::select_for_functions() {
  if (merging_.contains(database_) && ordered_) {
    select(*ordered_);
  }
  return !merging_.contains(database_);
}

// With conflict=merge, a removal or a TTL affects only what its replica has seen. At `quorum` that
// includes all earlier writes of the import.
void Target::choose_write_level() {
  const bool merges = merging_.contains(database_);
  if (status_ && std::exchange(writes_at_quorum_, merges) != merges) {
    status_ =
        call({"KV.LEVEL", "write", merges ? "quorum" : "default"}).transform([](const auto&) {});
  }
}

// At `quorum`, DBSIZE of a large leaderless keyspace would time out. Its SCAN repeats no key.
Result<std::uint64_t> Target::count_keys() {
  if (!merging_.contains(database_)) {
    return call({"DBSIZE"}).transform([](const wire::Reply& size) {
      return static_cast<std::uint64_t>(size.integer);
    });
  }
  std::uint64_t keys = 0;
  Bytes cursor = "0";
  do {
    const auto page = call({"SCAN", cursor, "COUNT", "4096"});
    if (!page) {
      return std::unexpected(page.error());
    }
    cursor = page->elements.at(0).text;
    keys += page->elements.at(1).elements.size();
  } while (cursor != "0");
  return keys;
}

// Each connection has a range of slots. With 2, 4, 8 or 16 partitions it therefore uses only one,
// and its requests need not wait for each other.
void Target::begin_key(ByteView key, std::uint64_t reply_bytes) {
  current_ = 0;
  if (++keys_ <= kBatchRequests || reply_bytes > kMaxSpreadReplyBytes) {
    return;
  }
  if (may_spread_ && pipelines_.size() == 1) {
    may_spread_ = status_ && add_pipelines();
  }
  if (may_spread_) {
    current_ = partition_at(PartitionId(0), kSlotRanges, slot_of(key)).value();
  }
}

// Opens them in parallel, because each takes several round trips. Keeps none if the node refuses
// one, for example at its limit of clients.
bool Target::add_pipelines() {
  std::vector<std::future<std::optional<client::Connection>>> opening;
  for (auto range = pipelines_.size(); range < kSlotRanges; ++range) {
    opening.push_back(std::async(std::launch::async, [this] { return connect_again(); }));
  }
  std::vector<Pipeline> added;
  for (auto& one : opening) {
    auto connection = one.get();
    if (!connection) {
      return false;
    }
    added.push_back({std::move(*connection)});
  }
  std::ranges::move(added, std::back_inserter(pipelines_));
  return true;
}

// With the database and the levels of the first connection.
std::optional<client::Connection> Target::connect_again() const {
  auto connection = connect_for_current_reads(endpoint());
  const auto accepts = [&connection](std::initializer_list<ByteView> request) {
    const auto reply = round_trip(*connection, request);
    return reply && !reply->is_error();
  };
  if (!connection || (database_ != 0 && !accepts({"SELECT", std::to_string(database_)})) ||
      (writes_at_quorum_ && !accepts({"KV.LEVEL", "write", "quorum"}))) {
    return std::nullopt;
  }
  return std::move(*connection);
}

void Target::send(Arguments request, OnReply on_reply) {
  has_sent_idempotency_ = has_sent_idempotency_ || sets_idempotency(request);
  enqueue(request, std::move(on_reply), false);
}

void Target::read(Arguments request, OnReply on_reply) {
  enqueue(request, std::move(on_reply), true);
}

void Target::enqueue(Arguments request, OnReply on_reply, bool repeatable) {
  if (!status_) {
    return;
  }
  auto& unsent = pipelines_[current_].unsent;
  const auto before = unsent.size();
  wire::append_request(request, unsent);
  const auto bytes = unsent.size() - before;
  awaited_.push_back(
      {std::move(on_reply), bytes, repeatable ? unsent.substr(before) : Bytes(), current_});
  awaited_bytes_ += bytes;
  unsent_bytes_ += bytes;
  if (++unsent_requests_ < kBatchRequests && unsent_bytes_ < kBatchBytes) {
    return;
  }
  flush();
  const auto batches = std::max(kBatchesInFlight, pipelines_.size());
  while (status_ && (awaited_.size() > (batches - 1) * kBatchRequests ||
                     awaited_bytes_ > (kBatchesInFlight - 1) * kBatchBytes)) {
    receive_one();
  }
}

void Target::flush() {
  for (auto& [connection, unsent] : pipelines_) {
    if (status_ && !unsent.empty()) {
      if (const auto sent = connection.send(unsent, kTargetReplyTimeout); !sent) {
        status_ = fail(ErrorCode::kIo, "the target disconnected: {}", sent.error().detail);
      }
    }
    unsent.clear();
  }
  unsent_bytes_ = 0;
  unsent_requests_ = 0;
}

bool is_feed_refusal(const wire::Reply& reply) {
  return client::has_error_code(reply, ErrorCode::kRefused) &&
         reply.text.find("KV.FEED DROP") != std::string::npos;
}

// False if it is not a read, or if nothing but timeouts have come for too long.
bool Target::repeat_first() {
  const auto now = std::chrono::steady_clock::now();
  timing_out_since_ = timing_out_since_.value_or(now);
  if (awaited_.front().repeatable.empty() || now - *timing_out_since_ > kTargetReplyTimeout) {
    return false;
  }
  may_spread_ = false;  // the node has too many requests already
  awaited_.front().pipeline = 0;
  pipelines_.front().unsent += awaited_.front().repeatable;
  awaited_.push_back(std::move(awaited_.front()));
  awaited_.pop_front();
  flush();
  return true;
}

void Target::receive_one() {
  const auto reply = pipelines_[awaited_.front().pipeline].connection.receive(kTargetReplyTimeout);
  if (reply && client::has_error_code(*reply, ErrorCode::kTimeout) && repeat_first()) {
    return;
  }
  timing_out_since_.reset();
  const bool cannot_merge =
      reply && writes_at_quorum_ && client::has_error_code(*reply, ErrorCode::kRefused);
  if (!reply) {
    status_ = fail(ErrorCode::kIo, "the target disconnected: {}", reply.error().detail);
  } else if (reply->is_error() && !cannot_merge && !is_feed_refusal(*reply) &&
             !concerns_only_its_command(reply->text)) {
    using enum ErrorCode;
    status_ =
        fail(client::error_code_among(*reply, {kOom, kDiskFull, kExecAbort, kBusy, kNoPerm}, kIo),
             "the target {} replied: {}", to_string(endpoint()), client::explain_error(*reply));
    discard_later_replies();
  } else {
    awaited_.front().on_reply(*reply);
    awaited_bytes_ -= awaited_.front().bytes;
    awaited_.pop_front();
  }
}

// The node goes on with the requests that it has received. None may take effect after the import
// has reported its failure, or has activated the TTLs over another connection.
void Target::discard_later_replies() {
  const auto deadline = std::chrono::steady_clock::now() + kTargetReplyTimeout;
  for (awaited_.pop_front(); !awaited_.empty(); awaited_.pop_front()) {
    const auto left = std::chrono::ceil<Duration>(deadline - std::chrono::steady_clock::now());
    if (left <= Duration(0) || !pipelines_[awaited_.front().pipeline].connection.receive(left)) {
      status_.error().detail += "; later writes got no reply, and may still take effect";
      return;
    }
  }
}

Result<void> Target::drain() {
  flush();
  while (status_ && !awaited_.empty()) {
    receive_one();
  }
  pipelines_.erase(pipelines_.begin() + 1, pipelines_.end());
  current_ = 0;
  keys_ = 0;
  return status_;
}

Result<wire::Reply> Target::call(std::initializer_list<ByteView> request) {
  wire::Reply result;
  current_ = 0;
  send(request, [&result](const wire::Reply& reply) { result = reply; });
  return drain().and_then([&]() -> Result<wire::Reply> {
    if (result.is_error()) {
      return fail(ErrorCode::kIo, "the target {} refused {}: {}", to_string(endpoint()),
                  *request.begin(), result.text);
    }
    return std::move(result);
  });
}

}  // namespace kvorum::app::importer
