#include "wire/peer.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/checksum.h"
#include "base/codec.h"
#include "wire/peer_frame.h"

namespace kvorum::wire {

bool begin_frame(const pb::Head& head, std::size_t body, Bytes& out) {
  const auto head_bytes = head.ByteSizeLong();
  const auto size = kFixedBytes + head_bytes + body;
  if (size > kMaxFrameBytes) {
    return false;
  }
  put_fixed(out, static_cast<std::uint32_t>(size));
  put_fixed(out, std::uint64_t{0});  // seal() fills in the checksum
  put_fixed(out, kFrameVersion);
  put_fixed(out, static_cast<std::uint32_t>(head_bytes));
  const auto at = out.size();
  out.resize(at + head_bytes);
  head.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(out.data() + at));
  return true;
}

void seal(std::size_t start, Bytes& out, ByteView rest) {
  std::uint32_t size = 0;
  std::memcpy(&size, out.data() + start, sizeof size);
  CHECK_EQ(out.size() - start + rest.size(), kFramePrefixBytes + size);
  const auto here = ByteView(out).substr(start + kFramePrefixBytes);
  const auto sum = rest.empty() ? checksum(here) : joined_checksum(here, rest);
  std::memcpy(out.data() + start + sizeof size, &sum, sizeof sum);
}

namespace {

// A decoded head can take many times its encoded size. The longest one, a leaderless message with
// all frontiers, has about 3 MiB.
constexpr std::size_t kMaxFrameHeadBytes = std::size_t{16} << 20;

template <class Field>
void put_nodes(const std::vector<NodeId>& nodes, Field& field) {
  for (const auto node : nodes) {
    field.Add(node.value());
  }
}

template <class Field>
std::vector<NodeId> get_nodes(const Field& field) {
  std::vector<NodeId> nodes;
  nodes.reserve(static_cast<std::size_t>(field.size()));
  for (const auto node : field) {
    nodes.emplace_back(node);
  }
  return nodes;
}

void put_snapshot(const raft::SnapshotMeta& meta, pb::Snapshot& out) {
  out.set_index(meta.index.value());
  out.set_term(meta.term.value());
  out.set_placement(meta.config.placement);
  out.set_follower_leases(meta.config.follower_leases);
  put_nodes(meta.config.voters, *out.mutable_voters());
  put_nodes(meta.config.outgoing, *out.mutable_outgoing());
  put_nodes(meta.config.learners, *out.mutable_learners());
  for (const auto& [node, incarnation] : meta.config.disks) {
    auto& disk = *out.add_disks();
    disk.set_node(node.value());
    disk.set_incarnation(incarnation.value());
  }
}

raft::SnapshotMeta get_snapshot(const pb::Snapshot& in) {
  raft::SnapshotMeta meta;
  meta.index = Index(in.index());
  meta.term = Term(in.term());
  meta.config.voters = get_nodes(in.voters());
  meta.config.outgoing = get_nodes(in.outgoing());
  meta.config.learners = get_nodes(in.learners());
  meta.config.placement = in.placement();
  meta.config.follower_leases = in.follower_leases();
  for (const auto& disk : in.disks()) {
    meta.config.disks[NodeId(disk.node())] = Incarnation(disk.incarnation());
  }
  return meta;
}

pb::Head make_head(PartitionId partition, const raft::Message& message) {
  pb::Head head;
  head.set_kind(pb::KIND_RAFT);
  head.set_partition(partition.value());
  head.set_from(message.from.value());
  head.set_to(message.to.value());
  head.set_type(static_cast<std::uint32_t>(message.type));
  head.set_term(message.term.value());
  head.set_log_index(message.log_index.value());
  head.set_log_term(message.log_term.value());
  head.set_commit(message.commit.value());
  head.set_offer(message.offer.value());
  head.set_reject(message.reject);
  head.set_force(message.force);
  head.set_by_lease(message.by_lease);
  head.set_wants_commits(message.wants_commits);
  head.set_sent_ns(message.sent_at.time_since_epoch().count());
  head.set_hint_index(message.hint_index.value());
  head.set_hint_term(message.hint_term.value());
  head.set_round(message.round);
  head.set_tag(message.tag);
  head.set_entries(static_cast<std::uint32_t>(message.entries.size()));
  if (message.snapshot != raft::SnapshotMeta{}) {
    put_snapshot(message.snapshot, *head.mutable_snapshot());
  }
  head.set_chunk(message.chunk);
  head.set_last_chunk(message.last_chunk);
  head.set_wall_ms(message.wall.value());
  head.set_log_ms(message.log_time.value());
  head.set_disk(message.disk.value());
  return head;
}

Result<Frame> get_message(const pb::Head& head, ByteView body) {
  if (head.type() > static_cast<std::uint32_t>(raft::MessageType::kTimeoutNow)) {
    return fail(ErrorCode::kProtocol, "unknown message type {}", head.type());
  }
  PeerMessage out{PartitionId(head.partition()), {}};
  auto& message = out.message;
  message.type = static_cast<raft::MessageType>(head.type());
  message.from = NodeId(head.from());
  message.to = NodeId(head.to());
  message.term = Term(head.term());
  message.log_index = Index(head.log_index());
  message.log_term = Term(head.log_term());
  message.commit = Index(head.commit());
  message.offer = Index(head.offer());
  message.reject = head.reject();
  message.force = head.force();
  message.by_lease = head.by_lease();
  message.wants_commits = head.wants_commits();
  message.sent_at = Instant(Duration(head.sent_ns()));
  message.hint_index = Index(head.hint_index());
  message.hint_term = Term(head.hint_term());
  message.round = head.round();
  message.tag = head.tag();
  if (head.has_snapshot()) {
    message.snapshot = get_snapshot(head.snapshot());
  }
  message.chunk = head.chunk();
  message.last_chunk = head.last_chunk();
  message.wall = WallMs(head.wall_ms());
  message.log_time = WallMs(head.log_ms());
  message.disk = Incarnation(head.disk());
  if (head.entries() > body.size() / Entry::kHeadBytes) {
    return fail(ErrorCode::kProtocol, "{} entries cannot be in {} bytes", head.entries(),
                body.size());
  }
  Reader reader(body);
  message.entries.reserve(head.entries());
  for (std::uint32_t i = 0; i < head.entries(); ++i) {
    message.entries.push_back(decode_entry(reader));
    if (!reader.ok()) {
      return fail(ErrorCode::kProtocol, "malformed entry");
    }
  }
  message.data = Bytes(reader.rest());
  return out;
}

Result<Frame> get_hello(const pb::Head& head, ByteView body) {
  if (!head.has_hello() || !body.empty()) {
    return fail(ErrorCode::kProtocol, "malformed hello");
  }
  const auto& hello = head.hello();
  if (hello.format() != kPeerFormat) {
    return fail(ErrorCode::kFormat, "the peer uses protocol format {}, and this node uses {}",
                hello.format(), kPeerFormat);
  }
  PeerHello out;
  out.cluster = ClusterId(hello.cluster());
  out.node = NodeId(hello.node());
  out.incarnation = Incarnation(hello.incarnation());
  out.wall_ms = hello.wall_ms();
  out.max_value_bytes = hello.max_value_bytes();
  out.replica = Incarnation(hello.replica());
  out.program = std::max(hello.program(), 1u);
  out.version = std::max(hello.version(), 1u);
  out.formation = Formation(hello.formation());
  out.blank = hello.blank();
  out.term = Term(hello.term());
  out.votes = !hello.voteless();
  out.members = get_nodes(hello.members());
  out.backup = hello.backup();
  out.key_memory_limit = hello.key_memory_limit();
  out.redis_cluster_port = static_cast<std::uint16_t>(hello.redis_cluster_port());
  out.disk_marks = hello.disk_marks();
  out.namesake = Incarnation(hello.namesake());
  out.address = {hello.host(), static_cast<std::uint16_t>(hello.client_port()),
                 static_cast<std::uint16_t>(hello.peer_port())};
  out.announced = {hello.announced_host(),
                   static_cast<std::uint16_t>(hello.announced_client_port()),
                   static_cast<std::uint16_t>(hello.announced_sentinel_port()),
                   static_cast<std::uint16_t>(hello.announced_http_port())};
  auto list = hello.member_list().empty() ? MemberList() : decode_members(hello.member_list());
  if (!list) {
    return fail(ErrorCode::kProtocol, "malformed hello");
  }
  out.list = std::move(*list);
  return out;
}

// An impossible size is usually the beginning of another protocol.
std::string explain_frame_size(ByteView received, std::size_t size) {
  constexpr ByteView kTlsRecord("\x16\x03", 2);  // of a handshake (RFC 8446, 5.1)
  if (received.starts_with(kTlsRecord)) {
    return "the peer uses TLS, and this node does not";
  }
  if (received.starts_with("-ERR") || received.starts_with("HTTP")) {
    return "that is a port for clients, not a peer port";
  }
  if (received.starts_with("GET ") ||
      (received.starts_with('*') && received.substr(2, 2) == "\r\n")) {
    return "a client has connected to the peer port";
  }
  return fmt::format("a frame of {} bytes", size);
}

Result<Frame> get_fault(const pb::Head& head, ByteView body) {
  if (head.type() > static_cast<std::uint32_t>(FaultFrame::Kind::kRefused)) {
    return fail(ErrorCode::kProtocol, "unknown fault type {}", head.type());
  }
  return FaultFrame{ClusterId(head.cluster()), NodeId(head.from()), NodeId(head.to()),
                    static_cast<FaultFrame::Kind>(head.type()), Bytes(body)};
}

Result<Frame> decode_frame(const pb::Head& head, ByteView body) {
  switch (head.kind()) {
    case pb::KIND_HELLO:
      return get_hello(head, body);
    case pb::KIND_RAFT:
      return get_message(head, body);
    case pb::KIND_FORWARD:
      return Forward{PartitionId(head.partition()), NodeId(head.from()), NodeId(head.to()),
                     share(Bytes(body))};
    case pb::KIND_DYNAMO:
      return get_dynamo(head, body);
    case pb::KIND_FAULT:
      return get_fault(head, body);
    case pb::KIND_QUERY:
      return get_query(head, body);
    default:
      return fail(ErrorCode::kProtocol, "unknown frame kind {}", static_cast<int>(head.kind()));
  }
}

// `bytes` is what follows the prefix. Returns the body.
Result<ByteView> decode_head(ByteView bytes, pb::Head& head) {
  Reader reader(bytes);
  const auto version = reader.fixed<std::uint8_t>();
  if (version != kFrameVersion) {
    return fail(ErrorCode::kFormat,
                "the peer sends frames of version {}, and this node supports {}", version,
                kFrameVersion);
  }
  const auto head_bytes = reader.take(reader.fixed<std::uint32_t>());
  if (!reader.ok() || head_bytes.size() > kMaxFrameHeadBytes ||
      !head.ParseFromArray(head_bytes.data(), static_cast<int>(head_bytes.size()))) {
    return fail(ErrorCode::kProtocol, "malformed frame head");
  }
  return reader.rest();
}

void encode_empty_frame(pb::Kind kind, Bytes& out) {
  pb::Head head;
  head.set_kind(kind);
  const auto start = out.size();
  CHECK(begin_frame(head, 0, out));
  seal(start, out);
}

}  // namespace

bool encode_message(PartitionId partition, const raft::Message& message, Bytes& out) {
  std::size_t body = message.data.size();
  for (const auto& entry : message.entries) {
    body += entry.byte_size();
  }
  const auto start = out.size();
  if (!begin_frame(make_head(partition, message), body, out)) {
    return false;
  }
  if (body > kMaxShortPayloadBytes) {
    out.reserve(out.size() + body);  // or each entry might move those before it
  }
  for (const auto& entry : message.entries) {
    encode(entry, out);
  }
  out.append(message.data);
  seal(start, out);
  return true;
}

bool encode_forward(const Forward& forward, Bytes& out) {
  pb::Head head;
  head.set_kind(pb::KIND_FORWARD);
  head.set_partition(forward.partition.value());
  head.set_from(forward.from.value());
  head.set_to(forward.to.value());
  const auto start = out.size();
  if (!begin_frame(head, forward.runs->size(), out)) {
    return false;
  }
  out.append(*forward.runs);
  seal(start, out);
  return true;
}

bool encode_fault(const FaultFrame& fault, Bytes& out) {
  pb::Head head;
  head.set_kind(pb::KIND_FAULT);
  head.set_from(fault.from.value());
  head.set_to(fault.to.value());
  head.set_type(static_cast<std::uint32_t>(fault.kind));
  head.set_cluster(fault.cluster.value());
  const auto start = out.size();
  if (!begin_frame(head, fault.text.size(), out)) {
    return false;
  }
  out.append(fault.text);
  seal(start, out);
  return true;
}

void encode_hello(const PeerHello& hello, Bytes& out) {
  pb::Head head;
  head.set_kind(pb::KIND_HELLO);
  auto& fields = *head.mutable_hello();
  fields.set_cluster(hello.cluster.value());
  fields.set_node(hello.node.value());
  fields.set_incarnation(hello.incarnation.value());
  fields.set_wall_ms(hello.wall_ms);
  fields.set_replica(hello.replica.value());
  fields.set_program(hello.program);
  fields.set_version(hello.version);
  fields.set_formation(hello.formation.value());
  fields.set_blank(hello.blank);
  fields.set_term(hello.term.value());
  fields.set_voteless(!hello.votes);
  put_nodes(hello.members, *fields.mutable_members());
  fields.set_backup(hello.backup);
  fields.set_disk_marks(hello.disk_marks);
  fields.set_namesake(hello.namesake.value());
  if (hello.list.version != 0) {
    fields.set_member_list(encode(hello.list));
  }
  fields.set_host(hello.address.host);
  fields.set_client_port(hello.address.client_port);
  fields.set_peer_port(hello.address.peer_port);
  fields.set_announced_host(hello.announced.host);
  fields.set_announced_client_port(hello.announced.client_port);
  fields.set_announced_sentinel_port(hello.announced.sentinel_port);
  fields.set_announced_http_port(hello.announced.http_port);
  fields.set_key_memory_limit(hello.key_memory_limit);
  fields.set_redis_cluster_port(hello.redis_cluster_port);
  fields.set_format(kPeerFormat);
  fields.set_max_value_bytes(hello.max_value_bytes);
  const auto start = out.size();
  CHECK(begin_frame(head, 0, out));
  seal(start, out);
}

void encode_part_head(ByteView part, std::size_t payload_bytes, Bytes& out) {
  pb::Head head;
  head.set_kind(pb::KIND_PART);
  head.set_payload_bytes(payload_bytes);
  const auto start = out.size();
  CHECK(begin_frame(head, part.size(), out));
  seal(start, out, part);
}

void encode_wrapper(Bytes& out) { encode_empty_frame(pb::KIND_WRAPPER, out); }
void encode_mark(Bytes& out) { encode_empty_frame(pb::KIND_MARK, out); }

Result<void> FrameParser::add_part(ByteView part, std::size_t payload_bytes) {
  // A transaction is forwarded as one run, which may be longer than any frame.
  const auto most = max_frame_bytes_ < kMaxFrameBytes ? max_frame_bytes_ : kMaxPayloadBytes;
  if (payload_bytes > most || (has_parts() && payload_bytes != payload_bytes_) || part.empty() ||
      part.size() > payload_bytes - payload_.size()) {
    return fail(ErrorCode::kProtocol, "a part that does not fit its payload");
  }
  payload_bytes_ = payload_bytes;
  payload_.reserve(payload_bytes);
  payload_.append(part);
  return {};
}

Result<void> FrameParser::attach_payload(Frame& frame) {
  auto* const forward = std::get_if<Forward>(&frame);
  auto* const peer = std::get_if<PeerMessage>(&frame);
  auto* const leaderless = std::get_if<dynamo::Message>(&frame);
  if (forward != nullptr && forward->runs->empty()) {
    forward->runs = share(std::exchange(payload_, {}));
  } else if (peer != nullptr && !peer->message.entries.empty() &&
             peer->message.entries.back().payload->empty()) {
    peer->message.entries.back().replace_payload(share(std::exchange(payload_, {})));
  } else if (leaderless != nullptr && leaderless->rows.empty()) {
    if (!leaderless->rows.read(std::exchange(payload_, {})) ||
        leaderless->rows.size() > kMaxDynamoItems) {
      return fail(ErrorCode::kProtocol, "malformed leaderless message");
    }
  } else {
    return fail(ErrorCode::kProtocol, "a payload that belongs to no frame");
  }
  payload_bytes_ = 0;
  return {};
}

// The checksums of the parts have covered the wrapped frame.
Result<std::optional<Frame>> FrameParser::unwrap() {
  const auto wrapped = std::exchange(payload_, {});
  payload_bytes_ = 0;
  if (wrapped.size() < kFramePrefixBytes + kFixedBytes) {
    return fail(ErrorCode::kProtocol, "a wrapper without a frame");
  }
  pb::Head head;
  return decode_head(ByteView(wrapped).substr(kFramePrefixBytes), head)
      .and_then([&head](ByteView body) { return decode_frame(head, body); })
      .transform([](Frame frame) { return std::optional(std::move(frame)); });
}

// `bytes` is what follows the prefix, its checksum verified.
Result<std::optional<Frame>> FrameParser::decode(ByteView bytes) {
  pb::Head head;
  const auto body = decode_head(bytes, head);
  if (!body) {
    return std::unexpected(body.error());
  }
  if (head.kind() == pb::KIND_PART) {
    return add_part(*body, head.payload_bytes()).transform([] { return std::optional<Frame>(); });
  }
  const bool has_payload = has_parts() && payload_.size() == payload_bytes_;
  if (head.kind() == pb::KIND_HEARTBEATS && !has_payload) {
    return heartbeats_
        .decode(NodeId(head.from()), NodeId(head.to()), WallMs(head.wall_ms()),
                head.has_send_times(), *body)
        .transform([] { return std::optional<Frame>(); });
  }
  if (head.kind() == pb::KIND_MARK && !has_payload) {
    ++marks_;
    return std::optional<Frame>();
  }
  if (head.kind() == pb::KIND_WRAPPER && has_payload) {
    return unwrap();
  }
  auto frame = decode_frame(head, *body);
  if (!frame) {
    return std::unexpected(frame.error());
  }
  if (has_payload) {
    if (const auto attached = attach_payload(*frame); !attached) {
      return std::unexpected(attached.error());
    }
  }
  return std::optional<Frame>(std::move(*frame));
}

Result<std::optional<Frame>> FrameParser::next() {
  while (!error_) {
    if (!heartbeats_.empty()) {
      Result<std::optional<Frame>> frame(std::in_place, std::in_place,
                                         std::in_place_type<PeerMessage>);
      auto& [partition, message] = std::get<PeerMessage>(**frame);
      partition = heartbeats_.take(message);
      return frame;
    }
    Reader reader(buffer_.rest());
    const auto size = reader.fixed<std::uint32_t>();
    const auto sum = reader.fixed<std::uint64_t>();
    if (!reader.ok()) {
      return std::optional<Frame>();
    }
    if (size < kFixedBytes || size > max_frame_bytes_) {
      error_ = Error{ErrorCode::kProtocol, explain_frame_size(buffer_.rest(), size)};
      break;
    }
    if (reader.rest().size() < size) {
      buffer_.expect(kFramePrefixBytes + size);
      return std::optional<Frame>();
    }
    const auto bytes = reader.take(size);
    auto frame = checksum(bytes) == sum
                     ? decode(bytes)
                     : fail(ErrorCode::kProtocol, "a frame with a wrong checksum");
    if (!frame) {
      error_ = frame.error();
      break;
    }
    buffer_.consume(kFramePrefixBytes + size);
    if (*frame) {
      return frame;
    }
  }
  return std::unexpected(*error_);
}

}  // namespace kvorum::wire
