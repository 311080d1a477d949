#include "node/replication/ordered/reads/keyspace_reader.h"

#include <cstdint>
#include <string>
#include <vector>

#include "base/checksum.h"
#include "kv/base/kept_reply.h"
#include "model/keyspaces/partitions.h"
#include "model/slot_filter.h"
#include "node/base/session/combined_reply.h"

namespace kvorum::node {
namespace {

// Passes SCAN's answer on, but where one partition ends, its cursor leads to the next one.
class ScanReply final : public ReplyWriter {
 public:
  ScanReply(ReplyWriter& reply, std::uint64_t next) : reply_(reply), next_(next) {}
  void status(ByteView text) override { reply_.status(text); }
  void integer(std::int64_t value) override { reply_.integer(value); }
  void bulk(ByteView bytes) override {
    const bool ended = !cursor_seen_ && bytes == "0" && next_ != 0;
    cursor_seen_ = true;
    if (ended) {
      reply_.bulk(std::to_string(next_));
    } else {
      reply_.bulk(bytes);
    }
  }
  void nil() override { reply_.nil(); }
  void put_error(const Error& error) override { reply_.error(error); }
  void array(std::size_t count) override { reply_.array(count); }
  void map(std::size_t pairs) override { reply_.map(pairs); }

 private:
  ReplyWriter& reply_;
  std::uint64_t next_;
  bool cursor_seen_ = false;
};

}  // namespace

void KeyspaceReader::read_all(std::span<Partition* const> partitions, const Command& command,
                              ReplyWriter& reply) {
  std::size_t rows = 0;
  for (const auto* partition : partitions) {
    rows += partition->machine().size();
  }
  if (command.op == Op::kRandomKey) {
    auto nth = rows == 0 ? 0 : runtime_.random().below(rows);
    auto chosen = partitions.begin();
    for (; nth >= (*chosen)->machine().size() && rows > 0; ++chosen) {
      nth -= (*chosen)->machine().size();
    }
    Command drawn = command;
    drawn.number = static_cast<std::int64_t>(runtime_.random().next());
    (*chosen)->machine().read(drawn, {(*chosen)->clock().at(runtime_.now().mono)}, reply);
    return;
  }
  std::vector<Bytes> parts;
  for (const auto* partition : partitions) {
    kv::ReplyRecorder recorder(parts.emplace_back());
    partition->machine().read(command, {partition->clock().at(runtime_.now().mono)}, recorder);
  }
  combine_replies(command.op, std::vector<ByteView>(parts.begin(), parts.end()), reply);
}

void KeyspaceReader::scan(const Keyspace& keyspace, const Partition& partition,
                          const Command& command, ReplyWriter& reply) {
  std::uint64_t next = first_slot(keyspace, partition.id().next()) % kSlotCount;
  if (const auto slot = slot_filter_of(command)) {
    const auto tagged = keyspace.partition_of(*slot);
    next = tagged > partition.id() ? first_slot(keyspace, tagged) : 0;
  }
  ScanReply chained(reply, next << kCursorSlotShift);
  partition.machine().read(command, {partition.clock().at(runtime_.now().mono)}, chained);
}

}  // namespace kvorum::node
