// A KV.RANGE that collects its page from several partitions, or from the replies of other nodes.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/keys/key_range.h"
#include "base/time.h"
#include "model/command.h"
#include "node/base/options.h"

namespace kvorum::node {

struct RangeRead {
  // Up to so many keys of a partition, or nothing if they cannot be read now.
  using PageOf = std::function<std::optional<KeyPage>(PartitionId, const KeyRange&, std::size_t)>;

  RangeRead(const Command& command, std::vector<PartitionId> partitions);

  // Also narrows `range` to the keys that can still enter the page.
  void add(KeyPage part);
  // Adds another node's recorded reply to KV.RANGE. False: it is malformed.
  bool add_reply(ByteView recorded);
  // Keys are spread by hash, so a little more than an equal share from each unread partition
  // usually fills the page. Returns whether it did; otherwise nothing has changed.
  bool read_shares(const PageOf& page_of);

  KeyRange range;
  std::size_t count;
  std::vector<PartitionId> unread;  // of this node
  KeyPage page;
};

// Implemented by the Indexer.
class RangeReader {
 public:
  virtual ~RangeReader() = default;
  // Reads the partitions whose indexes have the range, and starts indexes for the others. Returns
  // true once all are read. Otherwise `conn` is woken when another can be.
  virtual bool read(RangeRead& read, ConnId conn) = 0;
  // When the building of an index last advanced.
  virtual Instant progressed_at() const = 0;
};

}  // namespace kvorum::node
