#include "sim/drills/short_scan_drill.h"

namespace kvorum::sim {
namespace {

constexpr Duration kExportTime = 100ms;  // until its client disconnects

}  // namespace

void ShortScanDrill::start() {
  if (options_.short_scan_percent > 0 && options_.backup_ms > 0 && !stopping_) {
    cluster_.events().after(draw_exponential(random_, options_.backup_ms * 1ms), [this] {
      request_export();
      start();
    });
  }
}

void ShortScanDrill::request_export() {
  const auto nodes = cluster_.nodes_in_service();
  const auto conn = next_conn_++;
  if (!nodes.empty() && cluster_.connect(nodes[random_.below(nodes.size())], conn,
                                         {[](ByteView) {}, [this, conn] { open_.erase(conn); }})) {
    open_.insert(conn);
    cluster_.request(conn, "REPLCONF rdb-only 1 capa kvorum-omissions\r\nSYNC\r\n");
    cluster_.events().after(kExportTime, [this, conn] {
      if (open_.erase(conn) > 0) {
        cluster_.disconnect(conn);
      }
    });
  }
}

void ShortScanDrill::report(Outcome& outcome) {
  if (options_.short_scan_percent == 0) {
    return;
  }
  for (const auto& [id, server] : cluster_.servers()) {
    const auto& counts = server->short_scans().counts();
    outcome.counts["short scans at a start"] += counts.refused_starts;
    outcome.counts["short scans of a running node"] += counts.failed_reads;
    outcome.counts["shortened snapshot chunks"] += counts.shortened_chunks;
    outcome.counts["short scans of a split"] += counts.split_steps;
  }
}

const LoadType kShortScanDrill = {.create = create_load<ShortScanDrill>};

}  // namespace kvorum::sim
