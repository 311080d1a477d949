#include "node/base/cluster/table_update.h"

#include "base/check.h"
#include "model/cluster/meta.h"

namespace kvorum::node {

TableUpdate::TableUpdate(const KeyspaceTable& before, KeyspaceTable& after)
    : expected(encode(before)) {
  CHECK_GE(after.members.version, before.members.version);
  after.version = before.version + 1;
  after.members.version += after.members != before.members ? 1 : 0;
  value = encode(after);
}

Command TableUpdate::command() const {
  return {.op = Op::kCas, .args = {kKeyspacesRowKey, expected, value}};
}

}  // namespace kvorum::node
