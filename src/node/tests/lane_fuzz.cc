// Any bytes as the lane frames of a peer, at a host and at an origin that waits for replies.
//
// The first byte is the Mode. Pieces with a varint length follow, each for one frame. The inputs
// share one cluster, because it takes long to start.
#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/codec.h"
#include "model/cluster/peer_command.h"
#include "node/features/blocking/blocking_command.h"
#include "node/features/forwarding/messages.h"
#include "node/tests/test_cluster.h"

namespace kvorum::node {
namespace {

enum Mode : std::uint8_t {
  kToOrigin = 1,
  kStreamBytes = 2,  // a piece continues the first lane; otherwise it follows the frame's epoch
  kMidWait = 128,    // with kStreamBytes: the lane begins with the records of a blocking call
};

constexpr std::uint32_t kNodes = 4;
constexpr PartitionId kPartition{1};  // has the key b
constexpr std::uint8_t kHostFlag = 1;
constexpr std::uint8_t kResetFlag = 2;

// The peer's end of a link.
struct Link {
  NodeId from;
  NodeId to;
  std::uint8_t flags = 0;
  std::uint64_t process = 0;
  std::uint64_t epoch = 0;
  std::uint64_t stream = 1;
};

class LaneFuzzer {
 public:
  LaneFuzzer() {
    cluster_.wait_leader();
    for (const auto* option : {"replicas=3", "scope=partition"}) {
      const auto line = fmt::format("KV.KEYSPACE ALTER main {}", option);
      CHECK(cluster_.run_until([&] { return cluster_.ask(1, line) == "OK"; }));
    }
    CHECK(cluster_.run_until([this] {
      origin_ = origin_ % kNodes + 1;
      return cluster_.node(origin_).node->group(kPartition) == nullptr;
    }));
    CHECK(cluster_.run_until([this] { return cluster_.ask(origin_, "SET b 1") == "OK"; }));
    cluster_.ask(origin_, "RPUSH {b}jobs a b c");  // so that a host asks for confirmations
    cluster_.run_for(1s);                          // idle links close
    cluster_.intercept = [this](const Query& query) {
      const bool is_frame = Reader(query.command).fixed<PeerOp>() == PeerOp::kLanes;
      if (const auto link = is_frame ? answering_link(query) : std::nullopt) {
        links_.push_back(*link);
      }
      return is_frame;
    };
  }

  void run(ByteView input) {
    Reader reader(input);
    const auto mode = reader.fixed<std::uint8_t>();
    const auto client = cluster_.connect(origin_);
    if ((mode & kToOrigin) != 0) {
      send_requests(client, mode >> 2);
    } else {
      links_.push_back({NodeId(origin_), NodeId(origin_ % kNodes + 1), 0, 0, ++inputs_});
    }
    const auto link = links_.front();
    for (std::uint64_t number = 0; reader.ok() && !reader.done(); ++number) {
      auto piece = number == 0 ? opening(mode) : Bytes();
      piece += reader.bytes();
      deliver(link, (mode & kStreamBytes) != 0 ? as_chunk(link, number, piece) : piece);
    }
    auto& origin = cluster_.node(origin_);
    origin.node->disconnect(client);
    for (auto reset : std::exchange(links_, {})) {
      reset.flags |= kResetFlag;
      deliver(reset, {});
    }
    origin.connections->replies.erase(client);
  }

 private:
  static void configure(Options& options) {
    options.main.partitions = 4;
    options.databases = 1;
    options.redis_cluster_port = static_cast<std::uint16_t>(7000 + options.self.value());
    for (std::uint32_t id = 1; id <= kNodes; ++id) {
      options.addresses[NodeId(id)] = {fmt::format("h{}", id), 1, 2};
    }
  }

  // Empty unless this is an origin's first frame.
  static std::optional<Link> answering_link(const Query& query) {
    Reader reader(ByteView(query.command).substr(sizeof(PeerOp)));
    const auto flags = reader.fixed<std::uint8_t>();
    Link link{query.to, query.from, kHostFlag, reader.fixed<std::uint64_t>(), reader.varint()};
    const auto number = reader.varint();
    reader.take(2);  // nothing is acknowledged, and the chunk opens a stream
    link.stream = reader.varint();
    return flags == 0 && number == 0 && reader.ok() ? std::optional(link) : std::nullopt;
  }

  static Bytes opening(std::uint8_t mode) {
    Bytes records;
    if ((mode & kMidWait) == 0 || (mode & kStreamBytes) == 0) {
      return records;
    }
    if ((mode & kToOrigin) != 0) {
      put_fixed(records, ReplyHead{.path = Path::kReadIndex, .type = ReplyHead::Type::kWaiting});
      put_fixed(records, ReplyHead{.type = ReplyHead::Type::kGrant});
      return records;
    }
    Bytes context;
    put_varint(context, kPartition.value());
    context.append(4, '\0');  // no position, age or user
    const auto pop = encoded(make_call(Call::blpop, {"{b}jobs", "0"}));
    put_fixed(records, CallHead{.context_bytes = static_cast<std::uint32_t>(context.size()),
                                .command_bytes = static_cast<std::uint32_t>(pop.size()),
                                .flags = CallHead::kWaits});
    return records + context + pop;
  }

  static Bytes as_chunk(const Link& link, std::uint64_t number, ByteView piece) {
    Bytes rest;
    put_varint(rest, number);
    put_varint(rest, 0);
    put_fixed(rest, static_cast<std::uint8_t>(link.flags == 0 && number == 0));  // opens the stream
    put_varint(rest, link.stream);
    put_varint(rest, 0);
    put_fixed(rest, static_cast<std::uint32_t>(piece.size()));
    return rest += piece;
  }

  void send_requests(ConnId client, std::size_t choice) {
    const std::vector<std::vector<std::string>> pipelines = {
        {"SET b 1", "KV.RECEIPT GET b", "INCR b"},
        {"MGET a b c b", "DEL a b"},
        {"WATCH b"},
        {"BLPOP b 0"},
        {"XREAD BLOCK 0 STREAMS b $"},
        {"KEYS *"},
        {"MULTI", "MGET a b", "EXISTS b c", "EXEC"},
        {"EVAL return(1) 0"}};
    for (const auto& line : pipelines[choice % pipelines.size()]) {
      cluster_.send(origin_, client, words(line));
    }
    CHECK(cluster_.run_until([this] { return !links_.empty(); }), "no lane was opened");
  }

  void deliver(const Link& link, ByteView rest) {
    Bytes frame;
    put_fixed(frame, PeerOp::kLanes);
    put_fixed(frame, link.flags);
    put_fixed(frame, link.process);
    put_varint(frame, link.epoch);
    frame += rest;
    cluster_.node(link.to.value())
        .node->step(Query{link.from, link.to, 0, KeyspaceId(), {}, std::move(frame)},
                    cluster_.now());
    cluster_.run_for(1ms);
  }

  TestCluster cluster_{kNodes, 1, configure};
  std::uint32_t origin_ = 0;
  std::uint64_t inputs_ = 0;
  std::vector<Link> links_;  // that this input has opened
};

}  // namespace
}  // namespace kvorum::node

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static kvorum::node::LaneFuzzer fuzzer;  // tidy: allow pure, because the inputs share it
  fuzzer.run({reinterpret_cast<const char*>(data), size});
  return 0;
}
