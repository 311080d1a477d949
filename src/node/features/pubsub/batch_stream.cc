#include "node/features/pubsub/batch_stream.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum::node {

BatchSender::Batch& BatchSender::open(std::uint64_t ticket) {
  if (!open_ || batches_.back().ticket != ticket || batches_.back().records.size() >= kBatchBytes) {
    close();
    batches_.push_back({ticket});
    open_ = true;
  }
  return batches_.back();
}

void BatchSender::close() {
  if (std::exchange(open_, false)) {
    closed_bytes_ += batches_.back().records.size();
  }
}

void BatchSender::await_last() {
  const auto seq = first_ + batches_.size() - 1;
  if (awaited_.empty() || awaited_.back() != seq) {
    awaited_.push_back(seq);
  }
}

void BatchSender::on_acknowledged(std::uint64_t seq) {
  for (; first_ <= seq && !batches_.empty(); ++first_) {
    if (batches_.size() == 1) {
      close();
    }
    const auto size = batches_.front().records.size();
    closed_bytes_ -= size;
    if (sent_ > 0) {
      --sent_;
      sent_bytes_ -= size;
    }
    if (!awaited_.empty() && awaited_.front() == first_) {
      awaited_.pop_front();
    }
    batches_.pop_front();
    silent_ticks_ = 0;
    resend_ = false;
  }
  CHECK(!batches_.empty() || (closed_bytes_ == 0 && sent_ == 0 && sent_bytes_ == 0),
        "the window counts batches that are gone");
}

bool BatchSender::tick() {
  if (!batches_.empty()) {
    resend_ = ++silent_ticks_ % kResendTicks == 0;
  }
  return silent_ticks_ < kTimeoutTicks;
}

void BatchSender::drain(const Send& send) {
  close();
  if (std::exchange(resend_, false)) {
    for (std::size_t i = 0, size = 0; i < sent_ && size < kBatchBytes; ++i) {
      size += batches_[i].records.size();
      send(first_ + i, batches_[i].records);
    }
  }
  for (; sent_ < batches_.size() && sent_bytes_ < kWindowBytes; ++sent_) {
    sent_bytes_ += batches_[sent_].records.size();
    send(first_ + sent_, batches_[sent_].records);
  }
}

void BatchReceiver::skip_to(std::uint64_t first) {
  next_ = std::max(next_, first);
  waiting_.erase(waiting_.begin(), waiting_.lower_bound(next_));
}

void BatchReceiver::add(std::uint64_t seq, ByteView records) {
  if (seq == completed() && KVORUM_MUTANT(kDeliverTwice)) {
    next_ = seq;
  }
  if (seq >= next_) {
    waiting_.try_emplace(seq, records);
  }
}

void BatchReceiver::preview(const std::function<void(ByteView records)>& handler) {
  for (next_preview_ = std::max(next_preview_, next_); waiting_.contains(next_preview_);
       ++next_preview_) {
    handler(waiting_.at(next_preview_));
  }
}

bool BatchReceiver::consume(const Consume& handler) {
  const auto before = next_;
  for (; !waiting_.empty() && waiting_.begin()->first == next_; ++next_) {
    auto& records = waiting_.begin()->second;
    if (const auto rest = handler(records); !rest.empty()) {
      records.erase(0, records.size() - rest.size());
      break;
    }
    waiting_.erase(waiting_.begin());
  }
  return next_ != before;
}

}  // namespace kvorum::node
