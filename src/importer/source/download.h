// Downloads a snapshot of each shard of a running source.
#pragma once

#include <memory>
#include <vector>

#include "importer/source/dataset.h"
#include "importer/source/source_cluster.h"
#include "importer/source/stream_spool.h"

namespace kvorum::app::importer {

// The vectors have one element for each shard.
struct Download {
  Layout layout;
  std::vector<Part> parts;
  std::vector<std::unique_ptr<StreamSpool>> spools;  // null unless the streams were requested
  bool is_resharding = false;
};

// The snapshots are taken at different times, so they can miss a key that moves between shards.
// Without the streams, the download is repeated until that cannot have happened.
Result<Download> download(SourceCluster& source, bool with_streams, Console& console);

Part shard_part(Snapshot snapshot, const Shard& shard);

}  // namespace kvorum::app::importer
