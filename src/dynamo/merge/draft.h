// Provisional edits of a mergeable record, so that the commands of a transaction or script see the
// effects of the earlier ones. They take no dot, and are undone when the draft ends.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "dynamo/merge/record.h"

namespace kvorum::dynamo {

class MergeRecord::Draft {
 public:
  Draft(MergeRecord& record, WallMs now);
  ~Draft();
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;

  void apply(const Edit& edit);

 private:
  void save(Bytes key);

  MergeRecord& record_;
  const WallMs now_;
  const Writer writer_;
  MergeRecord before_;  // everything but the elements, unless `has_elements_`
  bool has_elements_ = false;
  // Earlier entries by key, in the order of the edits. It ends when `has_elements_` is set.
  std::vector<std::pair<Bytes, Bytes>> replaced_;
};

}  // namespace kvorum::dynamo
