#include "node/eviction/module.h"

#include <string>

#include "base/mutant.h"
#include "node/eviction/policy.h"

namespace kvorum::node {

EvictionModule::EvictionModule(const Deps& deps)
    : limit(deps.runtime, deps.partitions, deps.ordered.groups),
      access(deps.runtime, deps.cluster),
      counter(deps.partitions),
      evictor(deps.runtime, deps.partitions, limit, access, counter) {
  deps.ordered.partition_deps.observers.push_back(&access);
  deps.ordered.partition_deps.observers.push_back(&evictor);
  deps.cluster.query_router.add(PeerOp::kKeysRead, access);
  const auto normalize_size = [](ByteView text) {
    return parse_memory_value(text).map([](std::uint64_t bytes) { return std::to_string(bytes); });
  };
  deps.cluster.settings.define(
      {"maxmemory", Settings::Scope::kCluster, "0", normalize_size, [this](ByteView text) {
         limit.set_bytes(KVORUM_MUTANT(kIgnoreMaxmemory) ? 0
                                                         : parse_memory_value(text).value_or(0));
         limit.refresh();
       }});
  const auto normalize_policy = [](ByteView text) {
    return parse_eviction_policy(text).map([](const auto& policy) { return Bytes(policy.name); });
  };
  deps.cluster.settings.define(
      {"maxmemory-policy", Settings::Scope::kCluster, Bytes(EvictionPolicy().name),
       normalize_policy, [this](ByteView text) {
         limit.set_policy(parse_eviction_policy(text).value_or(EvictionPolicy()));
         access.configure(limit.policy());
         limit.refresh();
       }});
}

void EvictionModule::drain() {
  if (limit.bytes() == 0 && !access.is_on()) {
    return;
  }
  limit.refresh();
  if (access.is_on()) {
    access.expect(limit.total().keys);
    access.drain();
  }
  evictor.drain();
}

}  // namespace kvorum::node
