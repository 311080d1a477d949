#include "node/replication/ordered/reply_turns.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"

namespace kvorum::node {

class ReplyTurns::Turn {
 public:
  Turn(Runtime& runtime, Worker& worker)
      : runtime_(runtime),
        worker_(worker),
        memory_(worker.memory(), WorkMemory::Kind::kCommand, [this] { wake_writers(); }),
        review_(runtime.timers(), [this] { review(); }) {}

  bool has_begun() const { return has_begun_; }
  // A stream of writes must not keep it from the work that waits.
  bool is_open() const {
    return !has_begun_ || (memory_.holds() && !worker_.memory().has_waiters());
  }

  bool admit(std::size_t bytes, ConnId conn) {
    if (has_begun_) {
      return true;
    }
    bytes_ = std::max(bytes_, bytes);
    if (!memory_.admit(bytes_)) {
      writers_.insert(conn);
      return false;
    }
    has_begun_ = true;
    wake_writers();
    writers_.clear();
    review_.set(runtime_.now().mono + review_interval());
    return true;
  }

  void pause() {
    CHECK(!has_begun_, "a turn is paused after it has begun");
    memory_.pause();
  }
  bool waits() const { return memory_.waits(); }

 private:
  Duration review_interval() const { return runtime_.options().request_timeout / 5; }

  void wake_writers() {
    for (const auto conn : writers_) {
      runtime_.wake(conn);
    }
  }

  // The write may lack a majority, or be queued behind a script that waits for this very memory.
  // So the reservation ends when the partition stops applying entries.
  void review() {
    const auto now = runtime_.now().mono;
    if (worker_.applied_at() <= now - review_interval()) {
      return memory_.release();
    }
    memory_.note_progress();
    review_.set(now + review_interval());
  }

  Runtime& runtime_;
  Worker& worker_;
  WorkMemory::Item memory_;
  Timer review_;
  std::set<ConnId> writers_;  // that wait for it
  std::size_t bytes_ = 0;
  bool has_begun_ = false;
};

bool ReplyTurns::admit(std::shared_ptr<Turn>& turn, std::size_t reply_bytes, ConnId conn) {
  if (turn == nullptr) {
    turn = expects_large_ ? nullptr : latest_.lock();
    if (turn == nullptr || !turn->is_open()) {
      turn = std::make_shared<Turn>(runtime_, worker_);
      latest_ = turn;
    }
  }
  // The values may have to be fetched, and the reply is a copy of them.
  return turn->admit(2 * std::min(reply_bytes, runtime_.options().kv.command_memory_bytes), conn);
}

void ReplyTurns::pause(std::shared_ptr<Turn>& turn) {
  if (turn.use_count() == 1 && !turn->has_begun()) {
    turn->pause();
  } else {
    turn.reset();
  }
}

Error ReplyTurns::refusal() {
  return {ErrorCode::kOom,
          "the write waited for memory that other commands were using; nothing was done"};
}

bool ReplyTurns::waits(const std::shared_ptr<Turn>& turn) {
  return turn != nullptr && turn->waits();
}

}  // namespace kvorum::node
