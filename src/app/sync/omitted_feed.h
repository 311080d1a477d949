// The warning of export and import about a change feed, which an RDB file omits.
#pragma once

#include <fmt/format.h>

#include <optional>
#include <string>

#include "base/shown_text.h"
#include "rdb/writer.h"

namespace kvorum::app::importer {

// Empty for any other property of the file.
inline std::optional<std::string> omitted_feed_warning(ByteView property) {
  if (!property.starts_with(rdb::kOmittedFeedProperty)) {
    return std::nullopt;
  }
  return fmt::format("warning: feed '{}' is omitted, with its entries and consumer groups",
                     printable(property.substr(rdb::kOmittedFeedProperty.size())));
}

}  // namespace kvorum::app::importer
