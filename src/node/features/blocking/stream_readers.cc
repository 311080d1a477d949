#include "node/features/blocking/stream_readers.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace kvorum::node {

void StreamReaders::add(PartitionId partition, WaiterId id, BlockingCommand& command) {
  auto& blocked = blocked_[partition];
  blocked.commands.emplace(id, &command);
  for (const auto& source : command.demand().sources) {
    blocked.by_key.emplace(source.key, id);
  }
}

void StreamReaders::remove(PartitionId partition, WaiterId id) {
  const auto found = blocked_.find(partition);
  if (found == blocked_.end()) {
    return;
  }
  auto& blocked = found->second;
  if (const auto reader = blocked.commands.extract(id)) {
    for (const auto& source : reader.mapped()->demand().sources) {
      blocked.by_key.erase({source.key, id});
    }
    blocked.touched.erase(id);
  }
  if (blocked.commands.empty()) {
    CHECK(blocked.by_key.empty() && blocked.touched.empty(), "a key outlives its reader");
    blocked_.erase(found);
  }
}

std::vector<StreamReaders::Served> StreamReaders::take_served() {
  const auto done = std::stable_partition(served_.begin(), served_.end(),
                                          [](const Served& one) { return !one.second->is_done(); });
  std::vector<Served> taken(std::make_move_iterator(done), std::make_move_iterator(served_.end()));
  served_.erase(done, served_.end());
  return taken;
}

void StreamReaders::on_key_changed(PartitionId partition, ByteView key) {
  const auto found = blocked_.find(partition);
  if (found == blocked_.end()) {
    return;
  }
  auto& blocked = found->second;
  for (auto reader = blocked.by_key.lower_bound({key, 0});
       reader != blocked.by_key.end() && reader->first == key; ++reader) {
    blocked.touched.insert(reader->second);
  }
}

void StreamReaders::add_reads(PartitionId partition, Reads& reads) {
  const auto found = blocked_.find(partition);
  auto* const replica = found == blocked_.end() || found->second.touched.empty()
                            ? nullptr
                            : partitions_.find(partition);
  if (replica == nullptr) {
    return;
  }
  const auto first = served_.size();
  std::map<ByteView, std::shared_ptr<ReadTask>> by_command;  // null: it goes on waiting
  for (const auto id : std::exchange(found->second.touched, {})) {
    auto& command = *found->second.commands.at(id);
    const auto [entry, is_new] = by_command.try_emplace(command.encoding());
    auto& read = entry->second;
    if (is_new && command.inspect(*replica) == BlockingCommand::Readiness::kMustRun) {
      read = std::make_shared<ReadTask>(ReadTask{Bytes(command.encoding()), ConnId(), nullptr});
      reads.push_back(read);
    }
    if (read != nullptr) {
      served_.emplace_back(id, read);
    }
  }
  for (auto i = first; i < served_.size(); ++i) {
    remove(partition, served_[i].first);
  }
}

}  // namespace kvorum::node
