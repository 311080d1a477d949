#include "importer/source/aux_fields.h"

#include <algorithm>

#include "base/words.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {

AuxField classify_aux_field(ByteView name, ByteView value) {
  static const auto kWithoutData = split_words(
      "aof-base aof-preamble ctime lua redis-bits redis-ver repl-id repl-offset repl-stream-db "
      "cluster-asm-task used-mem slot-info valkey-ver df-ver keydb-subexpire-when mvcc-tstamp "
      "repl-masters lp-backlen-fixed cluster-slot-states "
      "big-ram-overhead big-used-data big-used-disk big-used-ram bigdb-disk-keys bigdb-ram-keys");
  if (name == "keydb-subexpire-key") {
    return AuxField::kMemberTtl;
  }
  if (value.empty() || std::ranges::count(kWithoutData, name) > 0) {
    return AuxField::kNoData;
  }
  if (name == rdb::kWarningProperty) {
    return AuxField::kWarning;
  }
  return name.starts_with("search-") ? AuxField::kSearch : AuxField::kUnknown;
}

}  // namespace kvorum::app::importer
