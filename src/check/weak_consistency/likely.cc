#include "check/weak_consistency/likely.h"

#include <algorithm>
#include <limits>
#include <numeric>
#include <tuple>

#include "check/linearizability/key_judge.h"
#include "check/linearizability/key_order.h"

namespace kvorum::check {
namespace {

constexpr std::uint64_t kMostStates = 8192;  // of the search for a key's order
constexpr std::size_t kMostKnown = 1 << 26;  // numbers in all pasts together
constexpr std::size_t kMostSeen = 1 << 22;   // writes that all guesses together name

void raise(std::uint32_t& at, std::uint32_t least) { at = std::max(at, least); }

}  // namespace

LikelySources::LikelySources(const Frame& frame, const Given& certain,
                             const std::vector<Node>& open, Binds binds, const Budget& budget)
    : frame_(frame),
      certain_(certain),
      binds_(binds),
      budget_(budget),
      lines_(frame.keys.size(), kNoNode),
      nodes_(frame.history->operations.size(), kNoNode),
      found_(frame.nodes.size(), kNoNode),
      left_(frame.nodes.size(), kNoNode),
      moments_(frame.nodes.size()),
      pasts_(frame.nodes.size()),
      joined_(frame.nodes.size(), false),
      guess_(frame.nodes.size(), nullptr) {
  for (const auto node : open) {
    auto& line = lines_[frame.nodes[node].key];
    if (line == kNoNode) {
      line = static_cast<std::uint32_t>(all_.size());
      all_.emplace_back();
    }
  }
  if (all_.size() * frame.nodes.size() > kMostKnown) {
    return;
  }
  for (Node node = 0; node < frame.nodes.size(); ++node) {
    const auto& op = frame.op(node);
    nodes_[frame.nodes[node].op] = node;
    moments_[node] = op.is_write() ? op.start_ns : op.end_ns;
    if (const auto line = lines_[frame.nodes[node].key]; line != kNoNode) {
      all_[line].operations.push_back(frame.nodes[node].op);
    }
  }
  for (auto& line : all_) {
    order(line);
  }
  std::vector<Node> nodes(frame.nodes.size());
  std::iota(nodes.begin(), nodes.end(), 0u);
  std::stable_sort(nodes.begin(), nodes.end(), [&](Node a, Node b) {
    return std::tuple(moments_[a], !frame_.nodes[a].writes, left_[a]) <
           std::tuple(moments_[b], !frame_.nodes[b].writes, left_[b]);
  });
  sessions_.assign(frame.sessions.size(), Known(all_.size(), 0));
  for (auto node = nodes.begin(); node != nodes.end() && budget.spent(0) == nullptr; ++node) {
    look(*node);
  }
}

void LikelySources::order(Line& line) {
  const auto& history = *frame_.history;
  line.values.emplace(replay_states(history, line.operations));
  OrderWish wish{line.operations, {}, {}};
  if (const auto strict = find_order(history, wish, kMostStates, budget_)) {
    return play(line, *strict, true, true);
  }
  if (!early_) {
    early_ = history;
    for (auto& op : early_->operations) {
      op.start_ns = op.is_write() ? op.start_ns : std::numeric_limits<std::int64_t>::min();
    }
  }
  const auto gets =
      std::stable_partition(wish.operations.begin(), wish.operations.end(),
                            [&](std::uint32_t i) { return history.operations[i].is_write(); });
  wish.weak_gets.assign(gets, wish.operations.end());
  wish.operations.erase(gets, wish.operations.end());
  if (const auto writes = find_order(*early_, wish, kMostStates, budget_)) {
    return play(line, *writes, true, false);
  }
  std::erase_if(wish.operations, [&](std::uint32_t i) {
    const auto node = nodes_[i];
    return !frame_.nodes[node].writes || (frame_.nodes[node].loose && !certain_.used[node]);
  });
  std::stable_sort(wish.operations.begin(), wish.operations.end(),
                   [&](std::uint32_t a, std::uint32_t b) {
                     return history.operations[a].start_ns < history.operations[b].start_ns;
                   });
  play(line, wish.operations, false, false);
}

// `legal`: all outcomes but those of gets fit; `gets`: those as well.
void LikelySources::play(Line& line, const std::vector<std::uint32_t>& order, bool legal,
                         bool gets) {
  const auto& history = *frame_.history;
  auto state = line.values->of(history.initial_of(history.operations[line.operations.front()].key));
  const auto add = [&](bool whole) {
    const auto place = static_cast<std::uint32_t>(line.states.size());
    line.places[state].push_back(place);
    line.states.push_back(state);
    line.whole.push_back(whole ? place : line.whole.back());
  };
  add(true);
  auto moment = std::numeric_limits<std::int64_t>::min();
  for (const auto i : order) {
    const auto& op = history.operations[i];
    const auto node = nodes_[i];
    if (!op.is_write() && !gets) {
      continue;
    }
    if (legal) {
      moment = std::max(moment, op.start_ns);
      moments_[node] = moment;
      found_[node] = static_cast<std::uint32_t>(line.states.size() - 1);
    }
    if (op.may_write()) {
      const auto next = replay(op, state, *line.values);
      state = next != kNoState ? next : line.values->of(op.value);
      line.writes.push_back(node);
      left_[node] = static_cast<std::uint32_t>(line.states.size());
      add(op.op != HistoryOp::kAppend && op.op != HistoryOp::kIncr);
    }
  }
  line.chains.assign(line.states.size(), nullptr);
}

void LikelySources::look(Node node) {
  const auto& at = frame_.nodes[node];
  const auto number = lines_[at.key];
  auto* line = number == kNoNode ? nullptr : &all_[number];
  auto loose = at.loose ? sessions_[at.session] : Known();
  auto& known = at.loose ? loose : sessions_[at.session];
  const auto* saw = certain_.saw[node];
  if (saw == nullptr && line != nullptr && at.observes) {
    saw = guess_[node] = choose(node, *line, known[number]);
  }
  if (saw != nullptr && binds_ == Binds::kPast) {
    learn(*saw, known);
  }
  if (saw != nullptr && line != nullptr && binds_ >= Binds::kOwnReads &&
      saw->writes.back() != kInitial && left_[saw->writes.back()] != kNoNode) {
    raise(known[number], left_[saw->writes.back()]);
  }
  if (at.writes && (binds_ == Binds::kOwnWrites || binds_ == Binds::kPast)) {
    if (line != nullptr && left_[node] != kNoNode) {
      raise(known[number], left_[node]);
    }
    if (binds_ == Binds::kPast) {
      pasts_[node] = known;
    }
  }
}

const Chain* LikelySources::choose(Node node, Line& line, std::uint32_t oldest) {
  if (found_[node] != kNoNode) {
    return chain(line, found_[node]);
  }
  const auto& op = frame_.op(node);
  std::vector<std::uint32_t> fitting;
  if (op.op == HistoryOp::kGet) {
    const auto places = line.places.find(line.values->of(op.value));
    fitting = places != line.places.end() ? places->second : fitting;
  } else {
    for (std::uint32_t place = 0; place < line.states.size(); ++place) {
      if (replay(op, line.states[place], *line.values) != kNoState) {
        fitting.push_back(place);
      }
    }
  }
  std::erase_if(fitting, [&](std::uint32_t place) {
    const auto write = place == 0 ? kNoNode : line.writes[place - 1];
    return write != kNoNode && (write == node || frame_.session_before(node, write));
  });
  if (fitting.empty()) {
    return nullptr;
  }
  // These models know no time: what fits may be later, or the order of writes another one.
  const auto place = std::lower_bound(fitting.begin(), fitting.end(), oldest);
  return chain(line, place != fitting.end() ? *place : fitting.back());
}

const Chain* LikelySources::chain(Line& line, std::uint32_t place) {
  auto& known = line.chains[place];
  const auto whole = line.whole[place];
  named_ += place - whole + 1;
  if (named_ > kMostSeen) {
    return nullptr;
  }
  if (known != nullptr) {
    return known;
  }
  Chain chain{{whole == 0 ? kInitial : line.writes[whole - 1]}, true};
  chain.writes.insert(chain.writes.end(), line.writes.begin() + whole, line.writes.begin() + place);
  chain.ordered = std::none_of(chain.writes.begin() + 1, chain.writes.end(),
                               [&](Node write) { return frame_.op(write).op == HistoryOp::kIncr; });
  known = &chains_.emplace_back(std::move(chain));
  return known;
}

// What was known to those who made a value is known to who sees it.
void LikelySources::learn(const Chain& chain, Known& known) {
  auto from = chain.writes.size() - 1;
  while (from > 0 && !joined_[chain.writes[from]]) {
    --from;
  }
  for (auto i = from; i < chain.writes.size(); ++i) {
    const auto write = chain.writes[i];
    if (write == kInitial || pasts_[write].empty()) {
      continue;
    }
    if (i > 0 && chain.writes[i - 1] != kInitial && !joined_[write]) {
      const auto& before = pasts_[chain.writes[i - 1]];
      for (std::size_t line = 0; line < before.size(); ++line) {
        raise(pasts_[write][line], before[line]);
      }
      joined_[write] = true;
    }
  }
  if (const auto last = chain.writes.back(); last != kInitial && !pasts_[last].empty()) {
    for (std::size_t line = 0; line < known.size(); ++line) {
      raise(known[line], pasts_[last][line]);
    }
  }
}

}  // namespace kvorum::check
