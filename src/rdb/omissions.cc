#include "rdb/omissions.h"

#include <fmt/format.h>

#include "base/shown_text.h"
#include "rdb/input.h"
#include "rdb/writer.h"

namespace kvorum::rdb {

std::string omission_of(ByteView name, ByteView value) {
  const auto after = [name](ByteView prefix) { return printable(name.substr(prefix.size())); };
  if (name.starts_with(kOmittedProperty)) {
    return fmt::format("keyspace '{0}'; to include it, add --map-db {0}=NUMBER",
                       after(kOmittedProperty));
  }
  if (name.starts_with(kOmittedFeedProperty)) {
    return fmt::format("feed '{}', with its entries and consumer groups; Redis has no feeds",
                       after(kOmittedFeedProperty));
  }
  if (name.starts_with(kOmittedDetailProperty)) {
    return after(kOmittedDetailProperty);
  }
  return name == kWarningProperty ? printable(value) : "";
}

std::string leading_omission(ByteView records) {
  const ReadOptions options;
  Input in(records, options);
  Bytes name_buffer;
  Bytes value_buffer;
  std::string omission;
  while (omission.empty() && !in.rest().empty() && in.fixed<Opcode>() == Opcode::kProperty) {
    const auto name = in.string(name_buffer);
    omission = omission_of(name, in.string(value_buffer));
  }
  return omission;
}

}  // namespace kvorum::rdb
