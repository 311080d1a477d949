#include "node/version.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/codec.h"
#include "base/parse.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr ByteView kVersionRecord = "cluster-version";

}  // namespace

Result<std::uint32_t> read_version(const store::Store& store) {
  const auto record = store.record(kVersionRecord);
  if (!record) {
    return tl::unexpected(record.error());
  }
  if (!*record) {
    return kFirstVersion;
  }
  Reader reader(**record);
  const auto version = reader.fixed<std::uint32_t>();
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the data directory's record of its version is damaged");
  }
  if (version > kNewestVersion) {
    return fail(ErrorCode::kFormat,
                "the cluster's version is {}, and this program reads up to {}: start a newer one",
                version, kNewestVersion);
  }
  return version;
}

store::Operation put_version(std::uint32_t version) {
  Bytes record;
  put_fixed(record, version);
  return store::PutRecord{Bytes(kVersionRecord), std::move(record)};
}

std::string Replica::version_objection(const PeerHello& peer) const {
  if (peer.program < version_) {
    return fmt::format("its program reads version {}, and the cluster's is {}: start a newer one",
                       peer.program, version_);
  }
  if (peer.version > kNewestVersion) {
    return fmt::format("its cluster's version is {}, and this program reads up to {}", peer.version,
                       kNewestVersion);
  }
  return {};
}

// Group 0's leader raises it once all nodes are up and can read a newer one.
void Replica::raise_version() {
  auto& meta = *find(kMetaPartition);
  if (version_ == kNewestVersion || meta.raft().role() != raft::Role::kLeader ||
      !metadata_.is_formed() || writes(kMetaPartition) ||
      metadata_.registered().size() < options_.members.size()) {
    return;
  }
  auto oldest = kNewestVersion;
  for (const auto node : options_.members) {
    const auto peer = peers_.find(node);
    if (node != options_.self) {
      oldest = std::min(oldest, is_up(node) ? peer->second.hello.program : kFirstVersion);
    }
  }
  if (oldest <= version_) {
    return;
  }
  const auto before = std::to_string(version_);
  const auto after = std::to_string(oldest);
  const auto formation = draw_formation();
  Command command;
  if (version_ > kFirstVersion) {
    command.op = Op::kCas;
    command.args = {kVersionRowKey, before, after};
  } else if (formation_) {
    command.op = Op::kSetNx;
    command.args = {kVersionRowKey, after};
  } else {
    command.op = Op::kMSetNx;
    command.args = {kVersionRowKey, after, kFormationRowKey, formation};
  }
  meta.outbox().push(command, ConnId());
}

void Replica::refresh_version() {
  const auto row = find(kMetaPartition)->machine().get(kVersionRowKey);
  const auto version = row ? parse_number<std::uint32_t>(*row) : std::nullopt;
  adopt_version(version.value_or(kFirstVersion));
}

// Group 0 has committed this version, though this node may not have applied that entry yet.
void Replica::adopt_version(std::uint32_t version) {
  if (version <= version_) {
    return;
  }
  version_ = version;
  version_due_ = true;
  for (const auto& [node, peer] : peers_) {
    if (peer.up && peer.hello.program < version_) {
      parted_.push_back(node);
    }
  }
  note(LogLevel::kInfo, fmt::format("the cluster's version is {} now", version_));
  if (version_ > kNewestVersion) {
    fatal_ = fmt::format("this program reads versions up to {}: start a newer one", kNewestVersion);
  }
}

}  // namespace kvorum::node
