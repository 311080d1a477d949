#include "app/server/course_observer.h"

#include <array>
#include <optional>
#include <utility>

#include "app/server/server_shell.h"
#include "commands/prefixes.h"
#include "node/base/session/session.h"
#include "node/node.h"

namespace kvorum::app {
namespace {

struct BothTraces final : node::RequestTrace {
  void on_replied(const node::Session& session, const node::Pending& pending,
                  std::optional<ErrorCode> error) override {
    for (const auto& trace : traces) {
      if (trace != nullptr) {
        trace->on_replied(session, pending, error);
      }
    }
  }

  std::array<std::unique_ptr<node::RequestTrace>, 2> traces;
};

// The server's own shell prints the reply in the same terminal.
bool is_dump_for_terminal(const node::Session& session, std::span<const ByteView> args) {
  const auto* const spec = node::Invocation(args).innermost().spec;
  return spec != nullptr && spec->op == Op::kDump && session.name != ServerShell::kClientName;
}

}  // namespace

node::KeyObserver* CourseObserver::attach(const node::Node& node, const node::Metadata& metadata) {
  auto* const keys = activity_.attach(node, metadata);
  return is_verbose_ ? keys : nullptr;
}

std::unique_ptr<node::RequestTrace> CourseObserver::on_request(const node::Session& session,
                                                               std::span<const ByteView> args) {
  auto both = std::make_unique<BothTraces>();
  if (requests_ != nullptr) {
    both->traces[0] = requests_->on_request(session, args);
  }
  if (is_verbose_ || is_dump_for_terminal(session, args)) {
    both->traces[1] = activity_.on_request(session, args);
  }
  return both;
}

void CourseObserver::on_receive(const dynamo::Message& message) {
  if (is_verbose_) {
    activity_.on_receive(message);
  }
}

void CourseObserver::on_drain(const node::Node& node, const node::Output& out) {
  if (requests_ != nullptr) {
    requests_->release_writers();
  }
  if (requests_ != nullptr && requests_->awaits_bootstrap()) {
    PeerHello hello;
    node.greet(hello);
    if (hello.formation) {
      requests_->on_bootstrap(hello.formation);
    }
  }
  if (is_verbose_) {
    activity_.on_drain(node, out);
  }
}

}  // namespace kvorum::app
