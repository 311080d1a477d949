// Reads with conflict=merge. The coordinator merges each answer into its own record and runs the
// command on that, so a read transfers only what the replicas lack. Answers keep just a context.
#include "dynamo/requests/reads.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/mutant.h"

namespace kvorum::dynamo {

// The parts of a key have their own deadlines, and its summary has only the last one.
void Partition::add_merged_deadlines(ByteView key, Deadlines& deadlines) const {
  const Row* summary = table.find(key);
  if (summary == nullptr || summary->siblings.empty()) {
    return;
  }
  if (table.is_cold(key)) {
    return deadlines.add(*summary);
  }
  MergeRecord scratch;
  for (const WallMs deadline : table.record(key, scratch).deadlines()) {
    deadlines.add(deadline);
  }
}

const Result* Reads::query_here(const ReadRequest& request) {
  const Context* since = request.since ? &*request.since : nullptr;
  Partition* partition = partitions_.find(request.partition);
  if (partition == nullptr || !partition->reads_alone(since) ||
      partition->table.is_cold(request.key)) {
    return nullptr;
  }
  const KeyPrint print{Table::hash_of(request.key), partition->table.print(request.key)};
  self_.records.read(*partition, request, queried_);
  partition->add_dropped(partition->stable.dropped(), queried_.row);
  print_to_others(*partition, request.key, print, {&self_.id.node, 1});
  queried_.acks = 1;
  queried_.coordinator = self_.id.node;
  return &queried_;
}

// False if the answer could not be merged.
bool Reads::merge_answer(Partition& partition, ByteView key, ByteView bytes, Answer& answer) {
  auto received = self_.records.receive(partition, key, bytes, *answer.cut);
  answer.row = std::make_unique<Row>(Row{std::move(received.theirs), {}});
  return received.outcome == Records::Received::Outcome::kMerged;
}

// The record may also have changed here while the read waited. Whatever the reply shows must be on
// R replicas before it is sent, or a later read could show less.
bool Reads::complete_merged(Partition& partition, std::uint64_t id, Read& read) {
  const Bytes& key = read.request.key;
  if (read.write) {
    return true;  // the write brings the record to its own quorum
  }
  read.result = std::make_unique<Result>();
  self_.records.read(partition, read.request, *read.result);
  const Context& ours = read.result->row.context;
  const bool waits =
      partition.owners.is_joint() || needed(read.request, partition.config.replicas) > 1;
  Nodes answered;
  for (const Answer& answer : read.answers) {
    answered.push_back(answer.node);
    const Context& theirs = read.row_of(answer).context;
    const bool is_own = answer.node == self_.id.node;
    if (theirs.covers(ours) || (is_own && !waits) || KVORUM_MUTANT(kNoReadRepair)) {
      read.have.push_back(answer.node);
    } else if (is_own) {
      partition.write_now();
      self_.disk.add_copy(id);
    } else {
      ++self_.stats.read_repairs;
      const ByteView update =
          self_.records.update_for(partition, partition.table.item(key), &theirs);
      partition.sends.add_row(kForReadRepair, answer.node, key, update, waits ? id : 0);
    }
  }
  print_to_others(partition, key, {Table::hash_of(key), partition.table.print(key)},
                  {answered.data(), answered.size()});
  read.writes_back = waits && !is_written_back(partition, read) && !KVORUM_MUTANT(kNoWriteBack);
  return !read.writes_back;
}

}  // namespace kvorum::dynamo
