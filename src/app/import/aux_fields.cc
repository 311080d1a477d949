#include "app/import/aux_fields.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/shown_text.h"
#include "base/words.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {

AuxField classify_aux_field(ByteView name, ByteView value) {
  static const auto kWithoutData = split_words(
      "aof-base aof-preamble ctime lua redis-bits redis-ver repl-id repl-offset repl-stream-db "
      "cluster-asm-task used-mem slot-info valkey-ver df-ver keydb-subexpire-when mvcc-tstamp "
      "repl-masters "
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

std::optional<std::string> omitted_feed_warning(ByteView name) {
  if (!name.starts_with(rdb::kOmittedFeedProperty)) {
    return std::nullopt;
  }
  return fmt::format("warning: feed '{}' is omitted, with its entries and consumer groups",
                     printable(name.substr(rdb::kOmittedFeedProperty.size())));
}

}  // namespace kvorum::app::importer
