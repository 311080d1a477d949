// A guess at what each observation saw where values repeat: keys are deleted, counters come to the
// same number. Only a judge that finds no contradiction in it makes it a proof.
#pragma once

#include <deque>
#include <optional>
#include <unordered_map>
#include <vector>

#include "check/linearizability/states.h"
#include "check/weak_consistency/causal_order.h"

namespace kvorum::check {

// What binds an observation, by the model: it must not see less of its key than that.
enum class Binds : std::uint8_t {
  kNothing,
  kOwnWrites,  // of its session
  kOwnReads,
  kPast,  // all that its session did, and whatever was known where it read from
};

// Each key's writes are put into one order, by real time as far as that goes. Then an observation
// saw the oldest state that it may see: who sees little is bound to little later.
class LikelySources {
 public:
  // `open`: the observations to guess for.
  LikelySources(const Frame& frame, const Given& certain, const std::vector<Node>& open,
                Binds binds, const Budget& budget);

  // Null: there is no guess. Good while this lives.
  const Chain* of(Node node) const { return guess_[node]; }

 private:
  // The states of a key that observations are open of, one after the other. State 0 is the first
  // value, state i what writes[i - 1] left.
  struct Line {
    std::vector<std::uint32_t> operations;
    std::optional<States> values;
    std::vector<Node> writes;
    std::vector<State> states;
    std::vector<std::uint32_t> whole;  // per state: the last one up to it that was set whole
    std::unordered_map<State, std::vector<std::uint32_t>> places;  // of each state
    std::vector<const Chain*> chains;                              // per state; made when needed
  };
  using Known = std::vector<std::uint32_t>;  // per line, the oldest state that may be seen

  void order(Line& line);
  void play(Line& line, const std::vector<std::uint32_t>& order, bool legal, bool gets);
  void look(Node node);
  const Chain* choose(Node node, Line& line, std::uint32_t oldest);
  const Chain* chain(Line& line, std::uint32_t place);
  void learn(const Chain& chain, Known& known);

  const Frame& frame_;
  const Given& certain_;
  const Binds binds_;
  const Budget& budget_;
  std::optional<History> early_;      // the same, but gets may have taken effect at any time before
  std::vector<std::uint32_t> lines_;  // per key, an index; kNoNode if nothing is open
  std::vector<Line> all_;
  std::vector<Node> nodes_;            // per operation
  std::vector<std::uint32_t> found_;   // per node, where the order says so: the state it met
  std::vector<std::uint32_t> left_;    // per write: the state it made
  std::vector<std::int64_t> moments_;  // per node: when it may have taken effect
  std::vector<Known> sessions_;
  std::vector<Known> pasts_;  // per write
  std::vector<bool> joined_;  // per write: its past has that of the ones before it in its chain
  std::vector<const Chain*> guess_;
  std::deque<Chain> chains_;
  std::size_t named_ = 0;  // writes, by all guesses
};

}  // namespace kvorum::check
