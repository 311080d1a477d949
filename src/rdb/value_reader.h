// Decodes one value. Except for a stream's consumer groups, it holds one element or one packed
// string at a time.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "rdb/format.h"
#include "rdb/input.h"
#include "rdb/value.h"

namespace kvorum::rdb {

// The field names that the hashes of a file share, by the ID of their template.
using HashTemplates = std::map<std::uint64_t, std::vector<Bytes>>;

// A value's bytes, and what is needed to decode them.
struct EncodedValue {
  Encoding encoding = Encoding::kString;
  unsigned version = 0;
  ByteView bytes;
  const HashTemplates* templates = nullptr;
};

// Errors are kCorrupt, kFormat for an unknown encoding, and those of the options. The visitor may
// have been called before an error. Duplicate members are not detected.
Result<ValueInfo> read_value(const EncodedValue& value, const ReadOptions& options,
                             const Visitor& visitor = {});
// The same for a value whose end is not known. Errors are left in the input.
ValueInfo read_value(Input& input, Encoding encoding, unsigned version, const Visitor& visitor,
                     const HashTemplates* templates = nullptr);
// Reads a count, and that many field names.
std::vector<Bytes> read_field_names(Input& input);

// Skips what a module has written, and returns the name of its data type.
std::string skip_module_data(Input& input);
// The same for data that does not begin with a name.
void skip_module_fields(Input& input);

}  // namespace kvorum::rdb
