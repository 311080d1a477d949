#include "dynamo/merge/draft.h"

#include <algorithm>

#include "dynamo/merge/change.h"
#include "dynamo/merge/element_key.h"

namespace kvorum::dynamo {
namespace {

constexpr Dot kDraftDot{{}, 1};  // no replica has the node id 0

}  // namespace

void MergeRecord::copy_summary(const MergeRecord& from) {
  stamp_ = from.stamp_;
  live_ = from.live_;
  leftovers_ = from.leftovers_;
  checksum_ = from.checksum_;
  strings_ = from.strings_;
  element_lifetimes_ = from.element_lifetimes_;
  without_lifetime_ = from.without_lifetime_;
  type_ = from.type_;
  expiry_ = from.expiry_;
  survivors_ = from.survivors_;
  hidden_before_ = from.hidden_before_;
  deadline_ = from.deadline_;
  first_end_ = from.first_end_;
}

MergeRecord::Draft::Draft(MergeRecord& record, WallMs now)
    : record_(record),
      now_(now),
      writer_{kDraftDot, std::max(HybridTime::at(now), HybridTime{record.stamp_.packed + 1})} {
  before_.copy_summary(record);
}

MergeRecord::Draft::~Draft() {
  if (has_elements_) {
    record_.elements_ = std::move(before_.elements_);
  }
  if (has_elements_ || record_.type_ != before_.type_ ||
      record_.hidden_before_ != before_.hidden_before_) {
    record_.view_.reset();
  }
  for (const auto& [key, entries] : replaced_) {
    record_.store(key, entries);
  }
  record_.copy_summary(before_);
  record_.show_ended();
  record_.read_at(now_);
}

void MergeRecord::Draft::save(Bytes key) {
  const ByteView entries = record_.elements_.find(key);
  replaced_.try_emplace(std::move(key), entries);
}

void MergeRecord::Draft::apply(const Edit& edit) {
  const bool rewrites_all =
      record_.type_ != ValueType::kNone &&
      (record_.starts_anew(edit, now_) || record_.has_mixed_types() || record_.hides_entries() ||
       (is_collection(record_.type_) && record_.has_expired_part(now_)));
  if (!has_elements_ && rewrites_all) {
    before_.elements_ = record_.elements_;
    has_elements_ = true;
  } else if (!has_elements_) {
    save(Bytes(kExpiryKey));
    save(Bytes(kRenewalsKey));
    save(Bytes(kStringKey));
    save(renewal_key(lifetime_id(writer_.dot)));
    if (record_.element_lifetimes_.renewals().size() > kMaxUnusedRenewals) {
      save(summary_key(writer_.dot, true));
      save(summary_key(writer_.dot, false));
    }
    for (const auto& renewal : record_.element_lifetimes_.renewals()) {
      save(renewal_key(renewal.lifetime));
    }
    for (const auto& group : record_.element_lifetimes_.groups()) {
      save(renewal_key(group.lifetime));
    }
    for (const Edit::Step& step : edit.steps) {
      save(element_key(edit.type, step.name));
    }
  }
  Change change(record_, writer_, nullptr);
  change.apply(edit, now_);
  change.settle();
  record_.read_at(now_);
}

}  // namespace kvorum::dynamo
