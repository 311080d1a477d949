// A leader's open ReadIndex rounds (thesis, 6.4). The voter that asks for a read counts towards
// that read's majority, so each read is confirmed by itself, and can overtake older ones.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutant.h"
#include "raft/read_queue.h"

namespace kvorum::raft {

// Invariants: every open round has a read, and a later round has no lower index.
class ReadRounds {
 public:
  struct Round {
    std::uint64_t number = 0;
    Index index;
    std::vector<ReadQueue::Read> reads;
  };

  // The number of the newest round, which need not be open any more. Heartbeats carry it.
  std::uint64_t last() const { return last_; }
  bool empty() const { return open_.empty(); }

  void open(Index index, std::vector<ReadQueue::Read> reads) {
    CHECK(!reads.empty(), "a round has no reads");
    CHECK(empty() || open_.back().index <= index, "the read index of a leader has fallen");
    last_ += KVORUM_MUTANT(kReuseConfirmation) && last_ > 0 ? 0 : 1;
    open_.push_back({last_, index, std::move(reads)});
  }

  // Removes the confirmed reads, and calls answer(round, read) for each. confirmed_for(asker) is
  // the newest round that has a majority if that node counts. Returns whether the oldest round has
  // ended.
  template <class ConfirmedFor, class Answer>
  bool confirm(const ConfirmedFor& confirmed_for, const Answer& answer) {
    for (auto& round : open_) {
      std::erase_if(round.reads, [&](const ReadQueue::Read& read) {
        if (round.number > confirmed_for(read.from) && !KVORUM_MUTANT(kReadWithoutQuorum)) {
          return false;
        }
        answer(round, read);
        return true;
      });
    }
    const bool has_oldest_ended = !empty() && open_.front().reads.empty();
    std::erase_if(open_, [](const Round& round) { return round.reads.empty(); });
    return has_oldest_ended;
  }

  std::vector<Round> take_all() { return std::exchange(open_, {}); }

 private:
  std::vector<Round> open_;
  std::uint64_t last_ = 0;
};

}  // namespace kvorum::raft
