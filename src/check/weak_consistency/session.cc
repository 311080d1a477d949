// The four session guarantees (Terry and others: Session guarantees for weakly consistent
// replicated data, PDIS 1994), with visibility: docs/reference/checking.md has the definitions.
//
// What each observation must see at least follows from what it saw, by the guarantee's rule. Every
// other write of its key that it must see comes, in the one order of writes (arbitration), before
// the write that set the value it saw. The guarantee holds iff these constraints have no circle:
// seeing less, or ordering less, than what is forced never helps.
#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>

#include "check/judge.h"
#include "check/weak_consistency/causal.h"

namespace kvorum::check {
namespace {

class Guarantee {
 public:
  Guarantee(const Frame& frame, const Given& given, ModelKind kind, const Budget& budget)
      : frame_(frame),
        given_(given),
        kind_(kind),
        causal_(frame, given, budget),
        arbitration_(frame.nodes.size(), budget),
        earlier_(frame.nodes.size()),
        seen_by_(frame.nodes.size(), kNoNode),
        told_by_(frame.nodes.size(), kNoNode) {}

  std::optional<Reasons> refute() {
    constexpr std::string_view kCycle = "the observed dependencies form a cycle: ";
    if (auto found = needs_clocks() ? causal_.settle(kCycle) : causal_.find_cycle(kCycle)) {
      return found;
    }
    find_earlier();
    add_session_order();
    for (const auto& session : frame_.sessions) {
      for (const auto node : session) {
        see(node);
      }
    }
    for (Node node = 0; node < frame_.nodes.size(); ++node) {
      if (frame_.nodes[node].loose) {
        see(node);
      }
    }
    if (stopped_ != nullptr && !found_) {
      found_.emplace();
      found_->stopped = stopped_;
    }
    if (found_) {
      return std::move(found_);
    }
    if (arbitration_.sorted().size() == frame_.nodes.size()) {
      return std::nullopt;
    }
    const auto circle = arbitration_.cycle();
    auto out = reasons(frame_, arbitration_, circle);
    for (const auto i : circle) {
      for (const auto node :
           {arbitration_[i].cause, because_.contains(i) ? because_[i] : kNoNode}) {
        if (node != kNoNode) {
          out.core.push_back(frame_.nodes[node].op);
        }
      }
    }
    out.sentence = "the order of writes would form a cycle: " + out.sentence;
    return out;
  }

 private:
  // The last ones before a node in its session.
  struct Earlier {
    Node write = kNoNode;
    Node write_of_key = kNoNode;
    Node reader_of_key = kNoNode;
  };

  // Only see_what_writers_saw() compares operations of different sessions.
  bool needs_clocks() const {
    return kind_ == ModelKind::kWritesFollowReads &&
           std::ranges::any_of(given_.saw, [](const Chain* chain) {
             return chain != nullptr && chain->writes.size() > 1;
           });
  }

  void find_earlier() {
    std::vector<Node> last_write(frame_.sessions.size(), kNoNode);
    std::unordered_map<std::uint64_t, Earlier> last_on_key;  // by session and key
    for (Node node = 0; node < frame_.nodes.size(); ++node) {
      const auto& at = frame_.nodes[node];
      auto& last = last_on_key[std::uint64_t{at.session} << 32 | at.key];
      last.write = last_write[at.session];
      earlier_[node] = last;
      if (!at.loose && at.writes) {
        last.write_of_key = last_write[at.session] = node;
      }
      if (!at.loose && given_.saw[node] != nullptr) {
        last.reader_of_key = node;
      }
    }
  }

  // Of the reader that see() is about.
  bool seen(Node write) const { return seen_by_[write] == reader_; }

  // Arbitration extends each session's order of writes; under writes-follow-reads, a write also
  // comes after what its session had seen before.
  void add_session_order() {
    for (Node node = 0; node < frame_.nodes.size(); ++node) {
      if (!frame_.nodes[node].writes || !causal_.in_use(node)) {
        continue;
      }
      const auto earlier = earlier_[node].write;
      if (earlier != kNoNode) {
        arbitration_.add({earlier, node, Why::kSession});
      }
      for (auto reader = node; kind_ == ModelKind::kWritesFollowReads && reader != earlier;
           reader = frame_.nodes[reader].before) {
        if (given_.saw[reader] != nullptr) {
          for (const auto write : given_.saw[reader]->writes) {
            if (write != kInitial) {
              arbitration_.add({write, node, Why::kRead, reader});
            }
          }
        }
      }
    }
  }

  // The reader also sees `write`, because of `cause`; `why` in words, as its rule has it.
  void must_see(Node write, Node cause, const char* why) {
    if (write == kNoNode || write == kInitial || write == reader_ || seen(write) ||
        told_by_[write] == reader_) {
      return;
    }
    told_by_[write] = reader_;
    const auto base = given_.saw[reader_]->base();
    if (base != kInitial) {
      if (cause != kNoNode) {
        because_[static_cast<std::uint32_t>(arbitration_.size())] = cause;
      }
      arbitration_.add({write, base, Why::kOverwritten, reader_});
    } else if (!found_) {
      Reasons out;
      const auto& history = *frame_.history;
      out.sentence = fmt::format("{} missed {}, {}", describe(history, frame_.op(reader_)),
                                 describe(history, frame_.op(write)), why);
      out.edges.push_back({frame_.nodes[write].op, frame_.nodes[reader_].op, "must be seen"});
      out.core = {frame_.nodes[reader_].op, frame_.nodes[write].op};
      if (cause != kNoNode) {
        out.core.push_back(frame_.nodes[cause].op);
      }
      found_ = std::move(out);
    }
  }

  void see(Node reader) {
    if (given_.saw[reader] == nullptr) {
      return;
    }
    stopped_ = stopped_ != nullptr ? stopped_ : arbitration_.spent();
    if (stopped_ != nullptr) {
      return;
    }
    reader_ = reader;
    const auto& chain = *given_.saw[reader];
    for (const auto write : chain.writes) {
      if (write != kInitial) {
        seen_by_[write] = reader;
      }
    }
    each_appended(chain, [&](const Link& link) { arbitration_.add(link); });
    switch (kind_) {
      case ModelKind::kReadYourWrites:
        see_own_writes();
        break;
      case ModelKind::kMonotonicReads:
        // What was read before that one is older than, or part of, what that one saw.
        if (const auto earlier = earlier_[reader].reader_of_key; earlier != kNoNode) {
          for (const auto write : given_.saw[earlier]->writes) {
            must_see(write, earlier, "which the same client had seen before");
          }
        }
        break;
      case ModelKind::kMonotonicWrites:
        see_sessions_writes(chain);
        break;
      default:
        see_what_writers_saw(chain);
    }
  }

  // The last write of the key before the node, in its session, that the reader did not see: those
  // before it come before it in arbitration as well.
  Node last_unseen(Node node) const {
    auto write = earlier_[node].write_of_key;
    while (write != kNoNode && seen(write)) {
      write = earlier_[write].write_of_key;
    }
    return write;
  }

  void see_own_writes() {
    must_see(last_unseen(reader_), kNoNode, "which the same client had written before");
  }

  void see_sessions_writes(const Chain& chain) {
    std::vector<std::uint32_t> done;  // sessions whose last seen write was looked at
    for (auto at = chain.writes.rbegin(); at != chain.writes.rend(); ++at) {
      if (*at == kInitial) {
        continue;
      }
      const auto& write = frame_.nodes[*at];
      if (std::find(done.begin(), done.end(), write.session) == done.end()) {
        must_see(last_unseen(*at), *at, "which came before a write of the same client that it saw");
        if (!write.loose) {
          done.push_back(write.session);
        }
      }
    }
  }

  // What was seen before the base was written is older than the base anyway, so only what was
  // appended to it asks for more. "Had seen before" is transitive: whatever is read in the causal
  // past of the append.
  void see_what_writers_saw(const Chain& chain) {
    if (chain.writes.size() == 1) {
      return;
    }
    for (const auto other : readers_of(frame_.nodes[reader_].key)) {
      const bool known = std::any_of(chain.writes.begin() + 1, chain.writes.end(), [&](Node write) {
        return other == write || causal_.before(other, write);
      });
      for (std::size_t i = 0; known && i < given_.saw[other]->writes.size(); ++i) {
        must_see(given_.saw[other]->writes[i], other,
                 "which the writer of the value that it read had seen before writing it");
      }
    }
  }

  const std::vector<Node>& readers_of(std::uint32_t key) {
    if (readers_.empty()) {
      readers_.resize(frame_.keys.size());
      for (Node node = 0; node < frame_.nodes.size(); ++node) {
        if (given_.saw[node] != nullptr && causal_.in_use(node)) {
          readers_[frame_.nodes[node].key].push_back(node);
        }
      }
    }
    return readers_[key];
  }

  const Frame& frame_;
  const Given& given_;
  const ModelKind kind_;
  CausalOrder causal_;
  Links arbitration_;
  std::vector<Earlier> earlier_;            // per node
  std::vector<std::vector<Node>> readers_;  // per key
  Node reader_ = kNoNode;                   // whose outcome is looked at
  std::vector<Node> seen_by_;               // per write: the last reader that saw it
  std::vector<Node> told_by_;               // per write: the last one that must see it
  const char* stopped_ = nullptr;           // the budget was spent
  std::unordered_map<std::uint32_t, Node>
      because_;  // per link of arbitration: what else it rests on
  std::optional<Reasons> found_;
};

}  // namespace

Verdict judge_session(const History& history, ModelKind kind, const Budget& budget) {
  const auto binds = kind == ModelKind::kReadYourWrites   ? Binds::kOwnWrites
                     : kind == ModelKind::kMonotonicReads ? Binds::kOwnReads
                                                          : Binds::kNothing;
  auto verdict = judge_by_sources(
      history, budget, binds, [kind](const Frame& frame, const Given& given, const Budget& rest) {
        return Guarantee(frame, given, kind, rest).refute();
      });
  verdict.model = {kind, 0};
  return verdict;
}

}  // namespace kvorum::check
