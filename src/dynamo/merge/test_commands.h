// Test support: a tiny command language for mergeable records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "dynamo/merge/interpreter.h"

namespace kvorum::dynamo::test {

// Takes one or more of these, in one line: set V, incr N, del, sadd M, srem M, hset F V, hincr F N,
// hdel F, zadd M N, zincr M N, expire TIME, persist. Empty if the command is unknown.
std::optional<Edit> parse_edit(const std::string& command);

struct ShownElement {
  std::optional<std::string> base;
  std::optional<std::int64_t> sum;
};
// Returns "-", "text", "{member}", "[field=value]" or "<member=score>", and "@deadline" if there is
// one. Expiry is ignored.
std::string show(ValueType type, const std::map<std::string, ShownElement>& elements,
                 std::optional<WallMs> deadline);
std::string show(const MergeRecord& record);
Bytes row_bytes(const MergeRecord& record);

// A write replies with the number of elements before it. A read is "all" or "size".
class TestInterpreter : public Interpreter {
 public:
  kvorum::Result<void> write(const Call& call, std::vector<Edit>& edits, Bytes& reply) override;
  kvorum::Result<void> read(const Call& call, Bytes& reply) override;
};

}  // namespace kvorum::dynamo::test
