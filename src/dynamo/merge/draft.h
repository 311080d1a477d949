// Provisional edits of a mergeable record, so that the commands of a transaction or script see the
// effects of the earlier ones. They take no dot, and are undone when the draft ends.
#pragma once

#include <map>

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
  std::map<Bytes, Bytes> replaced_;  // the original entries of what was edited before that
};

}  // namespace kvorum::dynamo
