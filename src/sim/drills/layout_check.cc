#include "sim/drills/layout_check.h"

#include <fmt/format.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "model/cluster/meta.h"
#include "sim/engine/errors.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

class LayoutCheck {
 public:
  LayoutCheck(Caller& caller, NodeId meta_leader)
      : caller_(caller), target_{meta_leader, kDatabase} {}

  void run() {
    check_new_token();
    const auto token = write_for_token();
    const auto script =
        prepare({{"MULTI"}, {"EVAL", "return redis.call('SET', ARGV[1], 1)", "1", own_, foreign_}});
    const auto sort = prepare({{"MULTI"}, {"SORT", own_, "BY", "w*", "STORE", own_ + "sorted"}});
    const auto watch = prepare({{"WATCH", own_, foreign_}, {"MULTI"}, {"SET", own_, "1"}});
    recreate();

    for (const auto conn : {script, sort}) {
      const auto reply = execute(conn);
      expect(has_code(reply, ErrorCode::kExecAbort) ||
                 (reply.elements.size() == 1 && reply.elements[0].is_error()),
             "a queued command uses no foreign key", reply);
    }
    const auto watched = execute(watch);
    expect(watched.is_nil(), "EXEC returns nil if a watched partition was dropped", watched);
    const auto size = caller_.insist(target_, {"DBSIZE"});
    expect(!size.is_error() && size.integer == 0, "a refused transaction writes no key", size);
    const auto accepted = caller_.insist(target_, {"KV.SESSION", token});
    expect(accepted.text == "OK", "a token of a dropped partition is accepted", accepted);
    check_once();
  }

 private:
  // Only a numbered database stays selected after it has been recreated.
  static constexpr const char* kDatabase = "db9";
  static constexpr std::uint32_t kNewPartitions = 4;
  static constexpr Duration kTableDelay = 3s;  // enough to create a keyspace and write to it

  void expect(bool holds, const char* rule, const wire::Reply& reply) {
    if (!holds) {
      const auto& shown = reply.elements.empty() ? reply : reply.elements.front();
      const bool is_integer = shown.type == wire::Reply::Type::kInteger;
      cluster_.fail(Failure::kSafety, rule,
                    fmt::format("the reply is '{}'",
                                is_integer ? fmt::to_string(shown.integer) : shown.text));
    }
  }

  void require_success(const wire::Reply& reply) {
    expect(!reply.is_error(), "the layout check can prepare its keyspace", reply);
  }

  // Returns when all partitions have leaders. The reply to CREATE also waits for a lagging node.
  void create(std::uint32_t partitions) {
    caller_.call(
        {target_.node},
        {"KV.KEYSPACE", "CREATE", target_.keyspace, fmt::format("partitions={}", partitions)},
        [](const wire::Reply&) {}, 10s);
    wire::Reply size;
    caller_.run_until(30s, [&] {
      size = caller_.await(target_, {"DBSIZE"});
      return !size.is_error();
    });
    require_success(size);
  }

  void recreate() {
    require_success(caller_.insist({target_.node}, {"KV.KEYSPACE", "DROP", target_.keyspace}));
    create(kNewPartitions);
  }

  wire::Reply ask(std::uint64_t conn, const Caller::Args& args) {
    const auto replies = std::make_shared<std::vector<wire::Reply>>();
    caller_.send(conn, args, 10s,
                 [replies](const wire::Reply& reply) { replies->push_back(reply); });
    while (replies->empty() && cluster_.step()) {
    }
    return replies->empty() ? wire::Reply() : replies->front();
  }

  // Returns a connection that has run the commands in the keyspace.
  std::uint64_t prepare(const std::vector<Caller::Args>& commands) {
    const auto conn = caller_.open(target_.node);
    require_success(ask(conn, {"SELECT", target_.keyspace}));
    for (const auto& args : commands) {
      require_success(ask(conn, args));
    }
    return conn;
  }

  wire::Reply execute(std::uint64_t conn) {
    auto reply = ask(conn, {"EXEC"});
    caller_.close(conn);
    return reply;
  }

  std::string write_for_token() {
    const auto conn = prepare({{"SET", "token", "1"}});
    auto token = ask(conn, {"KV.SESSION"}).text;
    caller_.close(conn);
    return token;
  }

  // Creates the keyspace. One node gets its token before the new keyspace table.
  void check_new_token() {
    const NodeId late(target_.node.value() % 3 + 1);
    cluster_.network().clog(target_.node, late, kTableDelay);
    create(1);
    const auto token = write_for_token();
    cluster_.network().clog(target_.node, late, {});
    const auto reply = caller_.insist({late}, {"KV.SESSION", token});
    expect(reply.text == "OK", "a token of a new partition is accepted", reply);
  }

  // The retry has keys in two partitions, as it can have after a change of the layout.
  void check_once() {
    const auto write = [this](const char* number) {
      return caller_.insist(target_,
                            {"KV.ONCE", "7", number, "MSET", own_, "2", foreign_, "2", own_, "3"});
    };
    require_success(caller_.insist(target_, {"KV.ONCE", "OPEN", "7"}));
    require_success(caller_.insist(target_, {"KV.ONCE", "7", "1", "MSET", own_, "1"}));
    const auto retry = write("1");
    expect(retry.text == "OK", "a retry of KV.ONCE finds its stored reply", retry);
    const auto next = write("2");
    expect(has_code(next, ErrorCode::kCrossSlot), "KV.ONCE stays in one partition", next);
    const auto value = caller_.insist(target_, {"GET", own_});
    expect(value.text == "1", "a refused KV.ONCE writes no key", value);
  }

  Caller& caller_;
  Cluster& cluster_ = caller_.cluster();
  Target target_;
  // In different partitions of the new layout.
  std::string own_ = cluster_list_keys(kNewPartitions).front();
  std::string foreign_ = cluster_list_keys(kNewPartitions).back();
};

}  // namespace

void check_layouts(Caller& caller) {
  LayoutCheck(caller, caller.cluster().leader(kMetaPartition).value_or(NodeId(1))).run();
}

}  // namespace kvorum::sim
