#include "node/staleness/probe.h"

#include <algorithm>

#include "base/codec.h"
#include "model/command.h"
#include "model/peer_command.h"

namespace kvorum::node {
namespace {

// About 36 years. Sums of a few such durations cannot overflow.
constexpr std::uint64_t kMaxProbeNanoseconds = std::uint64_t{1} << 60;

void put_duration(Bytes& out, Duration duration) {
  put_varint(out, static_cast<std::uint64_t>(std::max(duration, Duration()).count()));
}

Duration get_duration(Reader& reader) {
  return Duration(static_cast<Duration::rep>(std::min(reader.varint(), kMaxProbeNanoseconds)));
}

void put_reading(Bytes& out, const StalenessReading& reading) {
  put_fixed(out, reading.keyspace.value());
  put_fixed(out, reading.source.value());
  put_fixed(out, reading.state);
  put_duration(out, reading.staleness);
  const auto& visibility = reading.visibility;
  put_varint(out, visibility.count);
  put_varint(out, visibility.recent);
  for (const auto time : {visibility.sum, visibility.last, visibility.p50, visibility.p99}) {
    put_duration(out, time);
  }
}

StalenessReading get_reading(Reader& reader) {
  StalenessReading reading;
  reading.keyspace = KeyspaceId(reader.fixed<KeyspaceId::rep>());
  reading.source = NodeId(reader.fixed<NodeId::rep>());
  reading.state =
      std::min(reader.fixed<StalenessReading::State>(), StalenessReading::State::kUnreported);
  reading.staleness = get_duration(reader);
  auto& visibility = reading.visibility;
  visibility.count = reader.varint();
  visibility.recent = reader.varint();
  for (auto* time : {&visibility.sum, &visibility.last, &visibility.p50, &visibility.p99}) {
    *time = get_duration(reader);
  }
  return reading;
}

void put_health(Bytes& out, const HealthReport& health) {
  put_varint(out, health.links.size());
  for (const auto& link : health.links) {
    put_fixed(out, link.peer.value());
    put_varint(out, link.round_trip ? 1 : 0);
    if (link.round_trip) {
      put_duration(out, *link.round_trip);
    }
  }
  put_varint(out, health.unready.size());
  for (const auto id : health.unready) {
    put_fixed(out, id.value());
  }
  if (health.has_stalled_disk) {
    put_varint(out, 1);
  }
}

HealthReport get_health(Reader& reader) {
  HealthReport health;
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    auto& link = health.links.emplace_back();
    link.peer = NodeId(reader.fixed<NodeId::rep>());
    if (reader.varint() != 0) {
      link.round_trip = get_duration(reader);
    }
  }
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    health.unready.emplace_back(reader.fixed<PartitionId::rep>());
  }
  std::ranges::sort(health.unready);
  health.has_stalled_disk = !reader.rest().empty() && reader.varint() != 0;
  return health;
}

}  // namespace

bool is_staleness_probe(ByteView command) {
  return Reader(command).fixed<PeerOp>() == PeerOp::kStaleness;
}

Bytes encode_probe(const StalenessProbe& probe) {
  Bytes out;
  put_fixed(out, PeerOp::kStaleness);
  put_fixed(out, probe.run.value());
  put_fixed(out, probe.replica.value());
  put_duration(out, probe.sent);
  put_fixed(out, probe.echo.run.value());
  put_duration(out, probe.echo.sent);
  put_duration(out, probe.echo.received);
  put_varint(out, probe.marks.size());
  for (const auto& mark : probe.marks) {
    put_fixed(out, mark.partition.value());
    put_varint(out, mark.position);
    put_varint(out, mark.digest);
    put_varint(out, mark.is_sample ? 1 : 0);
  }
  if (probe.report) {
    put_varint(out, probe.report->readings.size());
    for (const auto& reading : probe.report->readings) {
      put_reading(out, reading);
    }
    put_bytes(out, probe.report->summary);
    if (probe.report->health) {
      put_health(out, *probe.report->health);
    }
  }
  return out;
}

std::optional<StalenessProbe> decode_probe(ByteView command) {
  Reader reader(command);
  if (reader.fixed<PeerOp>() != PeerOp::kStaleness) {
    return std::nullopt;
  }
  StalenessProbe probe;
  probe.run = ClientId(reader.fixed<ClientId::rep>());
  probe.replica = Incarnation(reader.fixed<Incarnation::rep>());
  probe.sent = get_duration(reader);
  probe.echo.run = ClientId(reader.fixed<ClientId::rep>());
  probe.echo.sent = get_duration(reader);
  probe.echo.received = get_duration(reader);
  for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
    auto& mark = probe.marks.emplace_back();
    mark.partition = PartitionId(reader.fixed<PartitionId::rep>());
    mark.position = reader.varint();
    mark.digest = reader.varint();
    mark.is_sample = reader.varint() != 0;
  }
  if (!reader.rest().empty()) {
    auto& report = probe.report.emplace();
    for (auto left = reader.varint(); left > 0 && reader.ok(); --left) {
      report.readings.push_back(get_reading(reader));
    }
    report.summary = reader.bytes();
    if (!reader.rest().empty()) {
      report.health = get_health(reader);
    }
  }
  return reader.done() ? std::optional(std::move(probe)) : std::nullopt;
}

}  // namespace kvorum::node
