// Causal memory: each session has an order of its own past in which all of its own observations fit
// (POPL 2017, section 5.3: CyclicHB and WriteHBInitRead). The forced order of a session starts as
// the causal order and grows by "a write that comes before a read, and is not what it saw, comes
// before what it saw", until nothing changes.
//
// That this suffices: emit, for one observation of the session after the other, what the forced
// order puts before it. Then the last write of the key is the one that was seen, as the rule put
// all others before it. So it holds for chains of appends, too.
#include <fmt/format.h>

#include "check/weak_consistency/causal.h"

namespace kvorum::check {
namespace {

// The observations of the session that ends with `last`.
std::vector<Node> readers_until(const Frame& frame, const Given& given, Node last) {
  std::vector<Node> readers;
  for (const auto node : frame.sessions[frame.nodes[last].session]) {
    if (given.saw[node] != nullptr && (node == last || frame.session_before(node, last))) {
      readers.push_back(node);
    }
  }
  if (frame.nodes[last].loose) {
    readers.push_back(last);
  }
  return readers;
}

class SessionOrder {
 public:
  SessionOrder(const Frame& frame, const Given& given, CausalOrder& order,
               std::vector<Node> readers)
      : frame_(frame),
        given_(given),
        order_(order),
        session_(frame.nodes[readers.front()].session),
        readers_(std::move(readers)) {}

  // Takes back the links that it adds, but leaves the order unsettled.
  std::optional<Reasons> refute() {
    const auto causal_links = order_.links.size();
    auto found = saturate();
    order_.links.keep_first(causal_links);
    return found;
  }

 private:
  std::optional<Reasons> saturate() {
    for (const auto reader : readers_) {
      each_appended(*given_.saw[reader], [&](const Link& link) { order_.links.add(link); });
    }
    for (bool grown = true; grown;) {
      if (auto found = order_.settle()) {
        return told(std::move(*found));
      }
      grown = false;
      for (const auto reader : readers_) {
        const auto before = order_.links.size();
        if (auto found = grow(reader)) {
          return found;
        }
        grown = grown || order_.links.size() > before;
      }
    }
    return std::nullopt;
  }

  std::optional<Reasons> grow(Node reader) {
    if (auto stop = order_.stopped()) {
      return stop;
    }
    const auto base = given_.saw[reader]->base();
    Node missed = kNoNode;
    order_.each_unseen(reader, [&](Node unseen) {
      if (base == kInitial) {
        missed = unseen;
      } else if (!order_.before(unseen, base)) {
        order_.links.add({unseen, base, Why::kOverwritten, reader});
      }
    });
    if (missed == kNoNode) {
      return std::nullopt;
    }
    // Only links that the clocks know count: those of the rounds before.
    auto out =
        reasons(frame_, order_.links, order_.links.path(missed, reader, order_.links.size()));
    out.sentence = fmt::format("{} missed {}, which causally precedes it: {}",
                               describe(*frame_.history, frame_.op(reader)),
                               describe(*frame_.history, frame_.op(missed)), out.sentence);
    out.core.push_back(frame_.nodes[missed].op);
    out.core.push_back(frame_.nodes[reader].op);
    return told(std::move(out));
  }

  Reasons told(Reasons out) const {
    out.sentence =
        fmt::format("no order of the operations visible to client {} explains all that it saw: {}",
                    frame_.history->clients[session_], out.sentence);
    return out;
  }

  const Frame& frame_;
  const Given& given_;
  CausalOrder& order_;
  const std::uint32_t session_;
  const std::vector<Node> readers_;
};

}  // namespace

std::optional<Reasons> refute_cm(const Frame& frame, const Given& given, const Budget& budget) {
  CausalOrder order(frame, given, budget);
  if (auto found = refute_cc(frame, given, order)) {
    return found;
  }
  // What is forced in one session's order is forced in that of all of them together.
  std::vector<Node> all;
  for (Node node = 0; node < frame.nodes.size(); ++node) {
    if (given.saw[node] != nullptr && order.in_use(node)) {
      all.push_back(node);
    }
  }
  if (all.empty() || !SessionOrder(frame, given, order, std::move(all)).refute()) {
    return std::nullopt;
  }
  std::vector<Node> ends;
  for (const auto& session : frame.sessions) {
    if (!session.empty()) {
      ends.push_back(session.back());
    }
  }
  // A cas of unknown outcome whose write was seen ends a session, too: nothing follows it.
  for (Node node = 0; node < frame.nodes.size(); ++node) {
    if (frame.nodes[node].loose && given.saw[node] != nullptr) {
      ends.push_back(node);
    }
  }
  for (const auto last : ends) {
    auto readers = readers_until(frame, given, last);
    if (readers.size() < 2) {
      continue;  // a single observation asks for no more than cc does
    }
    if (auto found = SessionOrder(frame, given, order, std::move(readers)).refute()) {
      return found;
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::check
