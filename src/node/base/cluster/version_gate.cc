#include "node/base/cluster/version_gate.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "model/cluster/meta.h"
#include "model/command.h"
#include "node/base/cluster/version_marker.h"
#include "node/base/options.h"
#include "raft/raft.h"

namespace kvorum::node {

Result<void> VersionGate::open(const store::Store& store) {
  return read_version(store).and_then([this](std::uint32_t version) -> Result<void> {
    current_ = std::max(version, kOldestVersion);
    dirty_ = version < current_;
    if (version > runtime_.options().newest_version()) {
      return fail(ErrorCode::kFormat, "the cluster version is {}, which needs --preview", version);
    }
    return {};
  });
}

bool VersionGate::may_be_outdated() const {
  return current_ < runtime_.options().newest_version() && metadata_.is_formed() &&
         std::ranges::none_of(
             membership_.peers(),
             [this](const auto& entry) { return entry.second.hello.program <= current_; });
}

std::string VersionGate::objection(const PeerHello& peer) const {
  if (std::max(current_, peer.version) == kPreviewVersion &&
      std::min(peer.program, runtime_.options().newest_version()) < kPreviewVersion) {
    return fmt::format("the cluster version is {}, which needs --preview on every node",
                       kPreviewVersion);
  }
  if (peer.program < current_) {
    return fmt::format(
        "the peer supports cluster versions up to {}, but the cluster version is {}: upgrade the "
        "peer",
        peer.program, current_);
  }
  if (peer.version > runtime_.options().newest_version()) {
    return fmt::format(
        "the peer's cluster version is {}, but this program supports versions up to {}",
        peer.version, runtime_.options().newest_version());
  }
  return {};
}

void VersionGate::raise() {
  if (stored_ < runtime_.options().newest_version() && meta_.raft().role() == raft::Role::kLeader &&
      metadata_.is_formed() && !meta_.has_proposals()) {
    if (const auto version = newest_possible(); version > stored_) {
      propose(version);
    }
  }
}

std::uint32_t VersionGate::newest_possible() const {
  auto oldest = runtime_.options().newest_version();
  for (const auto node : membership_.nodes()) {
    const bool is_self = node == runtime_.self();
    if (!metadata_.registered().contains(node) || (!is_self && !membership_.is_up(node))) {
      return current_;
    }
    oldest = is_self ? oldest : std::min(oldest, membership_.peers().at(node).hello.program);
  }
  return oldest;
}

void VersionGate::propose(std::uint32_t version) {
  CHECK_GT(version, stored_);
  const auto before = std::to_string(stored_);
  const auto after = std::to_string(version);
  const auto formation = bootstrap_.new_formation_id();
  Command command;
  if (stored_ != 0) {
    command.op = Op::kCas;
    command.args = {kVersionRowKey, before, after};
  } else if (bootstrap_.formation()) {
    command.op = Op::kSetNx;
    command.args = {kVersionRowKey, after};
  } else {
    command.op = Op::kMSetNx;
    command.args = {kVersionRowKey, after, kFormationRowKey, formation};
  }
  meta_.propose(command, ConnId());
}

void VersionGate::refresh() {
  const auto row = meta_.machine().get(kVersionRowKey);
  const auto version = row ? parse_number<std::uint32_t>(*row) : std::nullopt;
  stored_ = version.value_or(0);
  adopt(stored_);
}

void VersionGate::persist(store::Batch& batch) {
  adopt(version_needed(batch));
  if (std::exchange(dirty_, false)) {
    add_version_marker(current_, batch);
  }
}

void VersionGate::adopt(std::uint32_t version) {
  if (version <= current_) {
    return;
  }
  current_ = version;
  dirty_ = true;
  for (const auto& [node, peer] : membership_.peers()) {
    if (peer.up && peer.hello.program < current_) {
      membership_.disconnect(node);
    }
  }
  runtime_.log(LogLevel::kInfo, fmt::format("the cluster version is now {}", current_));
  if (current_ > runtime_.options().newest_version()) {
    runtime_.stop(fmt::format("this program supports cluster versions up to {}: upgrade it",
                              runtime_.options().newest_version()));
  }
}

}  // namespace kvorum::node
