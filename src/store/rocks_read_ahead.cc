#include "store/rocks_read_ahead.h"

#include <rocksdb/iostats_context.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace kvorum::store {
namespace {

class ReadAheadCursor final : public RowCursor {
 public:
  ReadAheadCursor(std::unique_ptr<RowCursor> source, LoadProgress& progress)
      : source_(std::move(source)), progress_(progress), record_(source_->partition_record()) {
    ++progress_.cursors;
    next_batch();
  }
  ~ReadAheadCursor() override {
    stop();
    --progress_.cursors;
  }

  const std::optional<Bytes>& partition_record() const override { return record_; }
  bool valid() const override { return at_ + 1 < current_.offsets.size(); }
  ByteView key() const override { return part(at_); }
  ByteView value() const override { return part(at_ + 1); }
  void next() override {
    at_ += 2;
    if (!valid() && !current_.is_last) {
      next_batch();
    }
  }
  void seek(ByteView key) override {
    stop();
    source_->seek(key);
    next_batch();
  }
  Result<void> status() const override { return valid() ? Result<void>() : current_.status; }

 private:
  struct Records {
    Bytes bytes;
    std::vector<std::size_t> offsets = {0};  // of each key and value, and of the end
    bool is_last = false;
    Result<void> status;
  };
  static constexpr std::size_t kMaxQueuedBytes = kReadAheadBatches * kReadAheadBatchBytes;

  ByteView part(std::size_t index) const {
    const auto begin = current_.offsets[index];
    return {current_.bytes.data() + begin, current_.offsets[index + 1] - begin};
  }

  // Only the last batch can be empty.
  Records read_batch() {
    const auto& thread_io = *rocksdb::get_iostats_context();
    const auto read_before = thread_io.bytes_read;
    Records batch;
    if (direct_batches_ > 0) {  // most partitions have only a few records
      batch.bytes.reserve(kReadAheadBatchBytes + kReadAheadBatchBytes / 8);
    }
    for (; batch.bytes.size() < kReadAheadBatchBytes && source_->valid(); source_->next()) {
      batch.offsets.push_back(batch.bytes.append(source_->key()).size());
      batch.offsets.push_back(batch.bytes.append(source_->value()).size());
    }
    batch.is_last = !source_->valid();
    batch.status = source_->status();
    progress_.read_bytes += thread_io.bytes_read - read_before;
    progress_.records += batch.offsets.size() / 2;
    return batch;
  }

  void next_batch() {
    at_ = 0;
    if (!thread_.joinable()) {
      current_ = read_batch();
      if (++direct_batches_ >= kReadAheadBatches && !current_.is_last) {
        thread_ = std::thread([this] { fill_queue(); });
      }
      return;
    }
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !queue_.empty(); });
    current_ = std::move(queue_.front());
    queue_.pop_front();
    queued_bytes_ -= current_.bytes.size();
    changed_.notify_one();
  }

  void fill_queue() {
    for (bool done = false; !done;) {
      auto batch = read_batch();
      const bool is_last = batch.is_last;
      std::unique_lock lock(mutex_);
      queued_bytes_ += batch.bytes.size();
      queue_.push_back(std::move(batch));
      changed_.notify_one();
      changed_.wait(lock, [&] { return is_last || stopping_ || queued_bytes_ < kMaxQueuedBytes; });
      done = is_last || stopping_;
    }
  }

  // Ends the thread and discards what it has read.
  void stop() {
    if (thread_.joinable()) {
      {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
      }
      changed_.notify_one();
      thread_.join();
    }
    stopping_ = false;
    queue_.clear();
    queued_bytes_ = direct_batches_ = 0;
  }

  std::unique_ptr<RowCursor> source_;  // belongs to the thread while that runs
  LoadProgress& progress_;
  std::optional<Bytes> record_;
  Records current_;
  std::size_t at_ = 0;  // index of the current key's offset
  std::size_t direct_batches_ = 0;
  std::thread thread_;

  std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  std::deque<Records> queue_;
  std::size_t queued_bytes_ = 0;
  bool stopping_ = false;
};

}  // namespace

std::unique_ptr<RowCursor> read_ahead(std::unique_ptr<RowCursor> source, LoadProgress& progress) {
  return std::make_unique<ReadAheadCursor>(std::move(source), progress);
}

}  // namespace kvorum::store
