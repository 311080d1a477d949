#include "app/audit/node_poller.h"

#include <fmt/format.h>

#include <thread>
#include <utility>
#include <vector>

#include "check/positions/collector.h"
#include "client/error_reply.h"
#include "model/audit_record.h"
#include "wire/resp.h"

namespace kvorum::app {
namespace {

class NodePoller {
 public:
  NodePoller(AuditState& state, NodeId node)
      : state_(state), node_(node), recorded_until_(state.now()) {}

  void run() {
    do {
      const auto done = connect().and_then([this] { return record(); });
      connection_.reset();
      if (done || endpoints().empty()) {
        break;
      }
      open_gap(done.error(), std::exchange(is_foreign_, false));
      pause(done.error().code == ErrorCode::kIo ? kReconnectPause : kRefusalPause);
    } while (!state_.is_ending);
    const std::lock_guard lock(state_.mutex);
    add_gap();
  }

 private:
  static constexpr Duration kReadInterval = 10ms;
  static constexpr Duration kMembersInterval = 500ms;
  static constexpr Duration kReconnectPause = 100ms;
  static constexpr Duration kRefusalPause = 2s;
  static constexpr Duration kSilenceLimit = 5s;
  static constexpr Duration kShortTimeout = 2s;  // to connect, and for a reply at the audit's end

  void pause(Duration time) const {
    for (const auto end = state_.now() + time; state_.now() < end && !state_.is_ending;) {
      std::this_thread::sleep_for(kReadInterval);
    }
  }

  // Empty if the node is no longer a member.
  std::vector<client::Endpoint> endpoints() const {
    const std::lock_guard lock(state_.mutex);
    const auto* member = state_.members.find(node_);
    if (member == nullptr) {
      return {};
    }
    auto all = member->endpoints();
    if (node_ == state_.entry_node) {
      std::erase(all, state_.entry);
      all.insert(all.begin(), state_.entry);
    }
    return all;
  }

  Result<void> connect() {
    std::optional<Error> first_error;
    for (const auto& endpoint : endpoints()) {
      const bool was_foreign = is_foreign_;
      auto connected =
          client::Connection::open(endpoint, kShortTimeout).and_then([this](auto connection) {
            connection_ = std::move(connection);
            return verify_node();
          });
      if (connected) {
        is_foreign_ = false;
        return connected;
      }
      // A node that answers says more than an address that does not.
      if (!first_error || (is_foreign_ && !was_foreign)) {
        first_error = connected.error();
      }
    }
    return std::unexpected(first_error.value_or(Error{ErrorCode::kIo, "it was removed"}));
  }

  // Counts slices of silence instead of time, which also passes while this process is suspended.
  Result<wire::Reply> receive() {
    constexpr Duration kSlice = 100ms;
    wire::ReplyParser parser;
    for (Duration silence{}; silence < (state_.is_ending ? kShortTimeout : kSilenceLimit);) {
      auto reply = connection_->receive_bytes(kSlice).and_then([&](ByteView bytes) {
        silence = bytes.empty() ? silence + kSlice : Duration();
        parser.feed(bytes);
        return parser.next();
      });
      if (!reply) {
        return std::unexpected(reply.error());
      }
      if (*reply) {
        return std::move(**reply);
      }
    }
    return fail(ErrorCode::kIo, "{} does not answer", to_string(connection_->endpoint()));
  }

  Result<wire::Reply> call(const std::vector<ByteView>& args) {
    Bytes request;
    wire::append_request(args, request);
    auto reply = connection_->send(request, kShortTimeout).and_then([this] { return receive(); });
    if (!reply || !reply->is_error()) {
      return reply;
    }
    if (client::is_unknown_command(*reply)) {
      return fail(ErrorCode::kRefused, "this is not the data port of kvorum 0.9.0 or later");
    }
    for (const auto code : {ErrorCode::kNoAuth, ErrorCode::kNoPerm, ErrorCode::kRefused}) {
      if (client::has_error_code(*reply, code)) {
        return fail(code, "{}", client::explain_error(*reply));
      }
    }
    return fail(ErrorCode::kIo, "{}", reply->text);
  }

  Result<MemberTable> read_members() {
    members_read_at_ = state_.now();
    return call({"KV.MEMBERS", "LIST"}).transform(parse_member_table);
  }

  // From outside the nodes' network, a member's address can lead to another node.
  Result<void> verify_node() {
    return read_members().and_then([this](const MemberTable& table) -> Result<void> {
      const std::lock_guard lock(state_.mutex);
      if (table.node == node_ && state_.formations.contains(table.formation)) {
        return {};
      }
      is_foreign_ = true;
      return fail(ErrorCode::kIo, "{} is {}", to_string(connection_->endpoint()),
                  table.node != node_ ? "another node"
                                      : "in another cluster, or was recovered or restored");
    });
  }

  void share_members(const MemberTable& table) {
    const std::lock_guard lock(state_.mutex);
    auto& known = state_.members;
    if (state_.formations.insert(table.formation).second ||
        (table.formation == known.formation && table.version >= known.version)) {
      known = table;
    }
  }

  BySampleClass<std::uint64_t> wanted_sample() const {
    const std::lock_guard lock(state_.mutex);
    return state_.sample;
  }

  Result<void> send_sample() {
    sample_ = wanted_sample();
    const auto seed = std::to_string(state_.seed);
    const auto sample = fmt::to_string(fmt::join(sample_.values, ","));
    std::vector<ByteView> args{"KV.AUDIT", "START", seed, sample};
    if (!state_.prefix.empty()) {
      args.emplace_back(state_.prefix);
    }
    return call(args).transform([](const wire::Reply&) {});
  }

  Result<void> start() {
    collector_.emplace(state_.history, state_.now());
    return send_sample().transform([this] {
      const std::lock_guard lock(state_.mutex);
      add_gap();
      state_.nodes[node_] = {std::nullopt, true};
      recorded_until_ = state_.now();
    });
  }

  Result<void> read_batch() {
    const auto sent = state_.now();
    const auto reply = call({"KV.AUDIT", "READ"});
    const auto received = state_.now();
    return reply.and_then([](const wire::Reply& batch) { return decode_audit_batch(batch.text); })
        .and_then([&](const AuditBatch& batch) {
          const std::lock_guard lock(state_.mutex);
          return collector_->add(batch, sent, received);
        })
        .transform([&] { recorded_until_ = sent; });
  }

  // Succeeds when it has read everything up to the end of the audit.
  Result<void> record() {
    auto step = start();
    while (step) {
      std::this_thread::sleep_for(recorded_until_ + kReadInterval - state_.now());
      const bool is_last = state_.is_ending;
      step = read_batch();
      if (!step || is_last) {
        break;
      }
      if (sample_ != wanted_sample()) {
        step = send_sample();
      } else if (state_.now() - members_read_at_ >= kMembersInterval) {
        step = read_members().transform([this](const MemberTable& table) { share_members(table); });
      }
    }
    return step;
  }

  // A gap keeps its first cause, unless the node returns, and refuses the audit or is not the same.
  void open_gap(const Error& cause, bool is_foreign) {
    const std::lock_guard lock(state_.mutex);
    auto& problem = state_.nodes[node_].problem;
    if (!problem || is_foreign || cause.code != ErrorCode::kIo) {
      problem = cause;
    }
  }

  // Needs the mutex.
  void add_gap() {
    if (const auto& problem = state_.nodes[node_].problem) {
      auto& coverage = state_.history.coverage;
      const auto end = state_.is_ending ? coverage.duration : state_.now();
      coverage.gaps.push_back({node_, std::min(recorded_until_, end), end, problem->detail});
    }
  }

  AuditState& state_;
  NodeId node_;
  Duration recorded_until_;
  Duration members_read_at_{};
  BySampleClass<std::uint64_t> sample_;
  bool is_foreign_ = false;  // another node or cluster answered the last attempt to connect
  std::optional<client::Connection> connection_;
  std::optional<check::positions::Collector> collector_;
};

}  // namespace

void poll_node(AuditState& state, NodeId node) { NodePoller(state, node).run(); }

}  // namespace kvorum::app
