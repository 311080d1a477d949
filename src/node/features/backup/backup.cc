#include "node/features/backup/backup.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"
#include "rdb/omissions.h"
#include "rdb/writer.h"

namespace kvorum::node {
namespace {

// SYNC can reply with an error only before the file's first byte, so it reads this much first.
constexpr std::size_t kHeldBackBytes = std::size_t{4} << 20;

// For a job without a cursor, the disk would open one on newer data.
std::shared_ptr<store::RowCursor> take_cursor(CapturedPartition& captured) {
  CHECK(captured.cursor != nullptr, "the cursor of the cut is in use or closed");
  return std::move(captured.cursor);
}

}  // namespace

Backup::Backup(const Deps& deps, ConnId conn, Format format, RdbRequest requested)
    : deps_(deps),
      conn_(conn),
      format_(format),
      requested_(std::move(requested)),
      cut_({deps.runtime, deps.disk, deps.memory, deps.cluster.metadata, deps.cluster.queries,
            deps.partitions, deps.gate, deps.cluster.membership, deps.groups,
            deps.cluster.version}) {}

Result<std::optional<Bytes>> Backup::next_piece() {
  const auto now = deps_.runtime.now().mono;
  auto& pacer = deps_.runtime.pacer();
  if (const auto ready_at = pacer.ready_at(Pacer::kBackup); now < ready_at) {
    pause_.set(ready_at);
    return std::nullopt;
  }
  auto piece = make_piece();
  if (piece && *piece) {
    pacer.on_chunk(Pacer::kBackup, (*piece)->size(), now);
    if (format_ == Format::kRdb && !requested_.reads_omissions && held_back_) {
      return hold_back(**piece);
    }
  }
  return piece;
}

Result<std::optional<Bytes>> Backup::hold_back(ByteView piece) {
  if (!completeness_) {
    return std::unexpected(completeness_.error());
  }
  held_back_->append(piece);
  if (piece.empty() || held_back_->size() >= kHeldBackBytes) {
    return std::exchange(held_back_, std::nullopt);
  }
  deps_.runtime.yield(conn_);
  return std::nullopt;
}

Result<std::optional<Bytes>> Backup::make_piece() {
  if (phase_ == Phase::kCutting) {
    const auto& outcome = cut_.outcome();
    if (!outcome) {
      return std::nullopt;
    }
    if (const auto begun = outcome->and_then([this] { return begin_file(); }); !begun) {
      return std::unexpected(begun.error());
    }
    phase_ = Phase::kProbing;
  }
  if (phase_ == Phase::kProbing) {
    if (const auto probed = probe(); !probed) {
      return std::unexpected(probed.error());
    }
    if (phase_ == Phase::kProbing) {
      return std::nullopt;
    }
  }
  if (!exported_) {
    return std::unexpected(exported_.error());
  }
  if (piece_.empty() && phase_ == Phase::kOrdered) {
    format_ == Format::kRdb ? read_ordered_as_rdb() : read_ordered();
  }
  if (piece_.empty() && phase_ == Phase::kLeaderless) {
    if (const auto read = read_leaderless(); !read) {
      return std::unexpected(read.error());
    }
  }
  if (piece_.empty() && phase_ != Phase::kEnded) {
    return std::nullopt;
  }
  if (completeness_) {
    completeness_ = check_omissions(piece_);
  }
  if (piece_.empty() && !completeness_) {
    // The client has overwritten its file by now, so it gets one that loads before the failure.
    put_fixed(piece_, rdb::Opcode::kEnd);
    put_fixed(piece_, std::uint64_t{0});  // no checksum
    exported_ = completeness_;
  }
  return std::exchange(piece_, {});
}

Result<void> Backup::begin_file() {
  if (format_ == Format::kRdb) {
    return RdbLayout::plan(cut_.keyspaces(), requested_.numbers, cut_.captured())
        .transform([&](RdbLayout plan) {
          rdb_ = std::move(plan);
          piece_ = rdb_.header(deps_.partitions.group0().machine().scripts());
        });
  }
  const auto first = header();
  time_ = first.time;
  encoder_.add(first, piece_);
  return {};
}

// SYNC can reply with an error only before the file's first byte, so omitted keys are sought now.
// While a node is down, that includes reading the exported leaderless keyspaces once more.
Result<void> Backup::probe() {
  const LeaderlessCopy::Deps copy_deps{deps_.runtime, deps_.cluster, deps_.pages};
  const auto is_probed = [this](const Keyspace& one) { return rdb_.probed().contains(one.name); };
  if (format_ == Format::kRdb && !requested_.reads_omissions) {
    if (!leaderless_) {
      const auto& membership = deps_.cluster.membership;
      auto first = cut_.keyspaces();
      if (std::ranges::all_of(membership.nodes(), [&](NodeId node) {
            return node == deps_.runtime.self() || membership.is_up(node);
          })) {
        std::erase_if(first.keyspaces, std::not_fn(is_probed));
      }
      leaderless_.emplace(copy_deps, first, conn_, rdb_.probed());
    }
    if (auto whole = check_omissions(rdb_.omissions() + leaderless_omissions()); !whole) {
      return whole;
    }
    if (!leaderless_->is_done()) {
      return leaderless_->next_page().transform(
          [this](const std::optional<LeaderlessCopy::Page>& page) {
            if (page) {
              deps_.runtime.yield(conn_);
            }
          });
    }
  }
  auto rest = cut_.keyspaces();
  if (leaderless_) {
    std::erase_if(rest.keyspaces, is_probed);
  }
  leaderless_.emplace(copy_deps, rest, conn_, rdb_.probed());
  phase_ = Phase::kOrdered;
  open_streams();
  return {};
}

// A client that would not report an omission gets a failure instead. Each piece has its omissions
// at its front.
Result<void> Backup::check_omissions(ByteView records) const {
  if (format_ != Format::kRdb || requested_.reads_omissions) {
    return {};
  }
  const auto omission = rdb::leading_omission(records);
  return omission.empty()
             ? Result<void>()
             : fail(ErrorCode::kRefused,
                    "the file would be incomplete, so use kvorum export. Not exported: {}",
                    omission);
}

// As properties of an RDB file, for the pages that were read so far.
Bytes Backup::leaderless_omissions() const {
  Bytes out;
  if (!leaderless_) {
    return out;
  }
  for (const auto& name : rdb_.probed()) {
    if (leaderless_->may_have_keys(name)) {
      put_omitted_keyspace(name, out);
    }
  }
  for (const auto& texts : {leaderless_->warnings(), rdb_.warnings()}) {
    for (const auto& text : texts) {
      put_rdb_warning(text, out);
    }
  }
  return out;
}

void Backup::open_streams() {
  const bool as_rdb = format_ == Format::kRdb;
  std::map<NodeId, std::vector<PartitionId>> sources;
  for (const auto& [id, captured] : cut_.captured()) {
    if (captured.source && (!as_rdb || rdb_.partition_header(id))) {
      sources[captured.source].push_back(id);
    }
  }
  for (const auto& [node, ids] : sources) {
    // The other half remains for what this node sends.
    const auto memory_bytes = deps_.runtime.windows().limit() / 2 / sources.size();
    streams_.try_emplace(node, deps_.runtime, deps_.cluster.queries,
                         StreamReader::Setup{conn_, cut_.id(), node, ids, as_rdb, memory_bytes});
  }
}

void Backup::on_message(const BackupMessage& message, NodeId from) {
  if (const auto stream = streams_.find(from);
      stream != streams_.end() && message.marker_id == cut_.id()) {
    stream->second.on_message(message);
  } else {
    cut_.on_message(message, from);
  }
}

void Backup::on_transfer(NodeId peer, Instant since) {
  if (leaderless_) {
    leaderless_->on_transfer(peer, since);
  }
}

BackupHeader Backup::header() {
  const auto nodes = deps_.cluster.membership.nodes().size();
  std::uint64_t keys = 0;
  for (const auto& [id, captured] : cut_.captured()) {
    keys += id == kMetaPartition ? 0 : captured.keys;
  }
  for (const auto& keyspace : cut_.keyspaces().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (const auto* table = keyspace.leaderless() ? deps_.leaderless.core().table(id) : nullptr) {
        keys += (table->rows() - table->tombstones()) * nodes / keyspace.n;
      }
    }
  }
  return {.id = cut_.id(),
          .cluster_version = deps_.cluster.version.current(),
          .time = deps_.cluster.clock.system_time(),
          .cluster = deps_.runtime.options().cluster,
          .nodes = static_cast<std::uint32_t>(nodes),
          .max_value_bytes = deps_.runtime.options().kv.max_value_bytes,
          .estimated_keys = keys,
          .keyspaces = cut_.keyspaces()};
}

std::size_t Backup::piece_bytes() const {
  return deps_.runtime.pacer().chunk_bytes(Pacer::kBackup, kTransferChunkBytes);
}

void Backup::read_ordered() {
  if (cut_.captured().empty()) {
    phase_ = Phase::kLeaderless;
  } else if (!reading_) {
    auto& [id, captured] = *cut_.captured().begin();
    read(id, captured);
  }
}

void Backup::read_ordered_as_rdb() {
  if (reading_) {
    return;
  }
  for (auto& [id, captured] : cut_.captured()) {
    if (auto select = rdb_.partition_header(id)) {
      if (std::exchange(begun_, id) != id) {
        piece_ = std::move(*select);
        return;
      }
      return read(id, captured);
    }
  }
  phase_ = Phase::kLeaderless;
}

void Backup::read(PartitionId id, CapturedPartition& captured) {
  const bool as_rdb = format_ == Format::kRdb;
  if (!captured.source) {
    const kv::ExportLimits limits{piece_bytes(), deps_.runtime.options().kv.command_memory_bytes,
                                  captured.record.clock_offset};
    read_ = {cut_.id(),
             id,
             take_cursor(captured),
             as_rdb ? std::optional(limits) : std::nullopt,
             piece_bytes(),
             NodeId(),
             captured.check};
    reading_ = true;
    return;
  }
  auto piece = streams_.at(captured.source).next();
  if (!piece) {
    exported_ = std::unexpected(piece.error());
    deps_.runtime.wake(conn_);
  } else if (auto& arrived = *piece) {
    add_records(id, std::move(*arrived));
  }
}

void Backup::on_cursor(CursorDone done) {
  if (phase_ == Phase::kCutting) {
    return cut_.on_cursor(std::move(done));
  }
  if (done.job.id != cut_.id()) {
    return;
  }
  CHECK(phase_ == Phase::kOrdered && reading_, "records arrive that were not requested");
  CHECK(piece_.empty(), "records arrive before the previous piece was sent");
  const bool is_last = done.job.cursor == nullptr;
  cut_.captured().at(done.job.partition).cursor = std::move(done.job.cursor);
  exported_ = std::move(done.exported);
  reading_ = false;
  add_records(done.job.partition, {is_last, done.keys, std::move(done.records)});
}

void Backup::add_records(PartitionId id, RecordsPiece piece) {
  const auto& captured = cut_.captured().at(id);
  if (format_ == Format::kRdb) {
    piece_ = std::move(piece.records);
  } else {
    if (std::exchange(begun_, id) != id) {
      encoder_.add(BackupPartition{id, captured.record, captured.state_digest}, piece_);
    }
    encoder_.add(BackupRecords{id, id == kMetaPartition ? 0 : piece.keys, piece.records}, piece_);
  }
  if (piece.is_last) {
    cut_.captured().erase(id);
  }
  deps_.runtime.wake(conn_);
}

Result<void> Backup::read_leaderless() {
  if (!leaderless_ || leaderless_->is_done()) {
    end_file();
    return {};
  }
  return leaderless_->next_page().and_then([this](const std::optional<LeaderlessCopy::Page>& page) {
    if (page && format_ == Format::kRdb) {
      // A piece must not be empty, so each page repeats the header, or selects database 0 in vain.
      const auto select = rdb_.partition_header(page->partition);
      if (!select) {
        put_fixed(piece_, rdb::Opcode::kDatabase);
        rdb::put_length(piece_, 0);
        return Result<void>();
      }
      piece_ = *select;
      return rdb_.put_keys(page->partition, page->merged.records, deps_.cluster.clock.system_time(),
                           deps_.cluster.clock.offset(), piece_);
    }
    if (page) {
      encoder_.add(BackupRecords{page->partition, page->merged.keys, page->merged.records}, piece_);
    }
    return Result<void>();
  });
}

void Backup::end_file() {
  if (format_ == Format::kRdb) {
    piece_ = leaderless_omissions();
  } else if (leaderless_) {
    for (const auto& text : leaderless_->warnings()) {
      encoder_.add(BackupWarning{text}, piece_);
      time_.reset();
    }
  }
  if (format_ == Format::kBackup) {
    CHECK(cut_.captured().empty(), "the backup ends without all ordered partitions");
    encoder_.add(BackupEnd{}, piece_);
  }
  phase_ = Phase::kEnded;
}

void Backup::close(Output& out) {
  cut_.close(out);
  if (leaderless_) {
    leaderless_->close();
  }
}

void Backup::drain(Output& out) {
  cut_.drain(out);
  if (cut_.outcome() && !std::exchange(has_woken_, true)) {
    deps_.runtime.wake(conn_);
  }
  if ((phase_ == Phase::kProbing || phase_ == Phase::kLeaderless) && leaderless_) {
    leaderless_->drain();
  }
  if (auto job = std::exchange(read_, std::nullopt)) {
    out.fetches.emplace_back(std::move(*job));
  }
}

}  // namespace kvorum::node
