// While work memory is scarce, pops in all partitions at once from lists whose first elements are
// far larger than the average. The estimates of the replies are too low, so the writes meet in the
// run queue of WorkMemory.
#include <functional>
#include <string>

#include "sim/engine/load.h"
#include "sim/loads/cluster/cluster_request.h"

namespace kvorum::sim {
namespace {

class LargeReplyDrill final : public Load {
 public:
  explicit LargeReplyDrill(World& world) : Load(world, "large replies") {}

  void drill() override {
    if (options_.work_memory_divisor == 1 || cluster_.failure() != Failure::kNone) {
      return;
    }
    const Target target{caller_.any_node(random_)};
    const auto lists = cluster_list_keys(ordered_partitions(options_));
    for (const auto& list : lists) {
      Caller::Args push{"RPUSH", list + "uneven"};
      push.resize(2 + kLargeElements, std::string(kLargeBytes, 'v'));
      push.resize(2 + kElements, "v");
      caller_.insist(target, push);
    }
    for (const auto& list : lists) {
      caller_.call(target, {"LPOP", list + "uneven", std::to_string(kLargeElements)},
                   std::bind_front(&LargeReplyDrill::check_reply, this), Caller::kNoTimeout);
    }
    if (!caller_.run_until(10s, [this] { return caller_.idle(); })) {
      cluster_.fail(Failure::kSafety, kInvariant, "a pop gets no reply");
    }
    counts_["large writes held back"] =
        cluster_.servers().at(target.node)->node().held_back_writes();
  }

 private:
  static constexpr std::size_t kElements = 2000;
  static constexpr std::size_t kLargeElements = 10;
  static constexpr std::size_t kLargeBytes = 2000;
  static constexpr const char* kInvariant = "writes that are held back complete";

  void check_reply(const wire::Reply& reply) {
    if (reply.elements.size() != kLargeElements) {
      cluster_.fail(Failure::kSafety, kInvariant, "a pop was answered " + reply.text);
    }
  }
};

}  // namespace

const LoadType kLargeReplyDrill = {.create = create_load<LargeReplyDrill>};

}  // namespace kvorum::sim
