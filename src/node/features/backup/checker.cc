#include "node/features/backup/checker.h"

#include <utility>

#include "dynamo/merge/record.h"
#include "dynamo/records/version.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/auth/cluster_password.h"

namespace kvorum::node {

Result<void> BackupChecker::add(const BackupFrame& frame) {
  if (const auto* records = std::get_if<BackupRecords>(&frame)) {
    return add_records(*records);
  }
  if (auto ended = end_partition(); !ended) {
    return ended;
  }
  if (const auto* header = std::get_if<BackupHeader>(&frame)) {
    begin(*header);
  } else if (const auto* partition = std::get_if<BackupPartition>(&frame)) {
    if (awaited_.erase(partition->id) == 0) {
      return fail(ErrorCode::kCorrupt, "the backup has an unexpected partition {}",
                  partition->id.value());
    }
    partition_ = *partition;
    if (is_streaming_ && partition->id != kMetaPartition) {
      digest_.emplace();
    } else {
      machine_ = std::make_unique<kv::Machine>(partition->id, options_);
    }
  } else if (!awaited_.empty()) {
    return fail(ErrorCode::kCorrupt, "the backup lacks partition {}", awaited_.begin()->value());
  }
  return {};
}

void BackupChecker::begin(const BackupHeader& header) {
  options_.max_value_bytes = header.max_value_bytes;
  awaited_.insert(kMetaPartition);
  for (const auto& keyspace : header.keyspaces.keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      if (keyspace.leaderless()) {
        leaderless_.emplace(id, keyspace.conflict);
      } else {
        awaited_.insert(id);
      }
    }
  }
}

Result<void> BackupChecker::add_records(const BackupRecords& records) {
  const auto leaderless = leaderless_.find(records.partition);
  const auto is_leaderless_record = [&leaderless](ByteView, ByteView value) {
    Reader reader(value);
    dynamo::Row row;
    return decode(reader, row) && reader.done() &&
           (leaderless->second != Conflict::kMerge || dynamo::MergeRecord().load(row));
  };
  const auto load = [this](ByteView key, ByteView value) {
    return digest_ ? digest_->add(key, value)
                   : machine_->load_row(key, value, partition_.id != kMetaPartition);
  };
  const bool whole = leaderless != leaderless_.end()
                         ? each_record(records.records, is_leaderless_record)
                         : (digest_ || machine_ != nullptr) && records.partition == partition_.id &&
                               each_record(records.records, load);
  if (!whole) {
    return fail(ErrorCode::kCorrupt, "the backup has a malformed record in partition {}",
                records.partition.value());
  }
  return {};
}

Result<void> BackupChecker::end_partition() {
  const auto machine = std::move(machine_);
  const auto digest = std::exchange(digest_, std::nullopt);
  if (machine == nullptr && !digest) {
    return {};
  }
  const bool matches =
      digest ? digest->is_complete() &&
                   digest->parts(partition_.record.log_time).combined() == partition_.state_digest
             : machine->load_record(partition_.record) &&
                   machine->state_digest() == partition_.state_digest;
  if (!matches) {
    return fail(ErrorCode::kCorrupt,
                "the data of partition {} does not match its digest: the node that took the backup "
                "had a damaged replica",
                partition_.id.value());
  }
  if (machine == nullptr) {
    return {};
  }
  if (partition_.id == kMetaPartition &&
      !decode_cluster_password(machine->get(kPasswordKey).value_or(Bytes()))) {
    return fail(ErrorCode::kCorrupt, "the backup's password record is damaged");
  }
  return on_partition_ ? on_partition_(partition_, *machine) : Result<void>();
}

}  // namespace kvorum::node
