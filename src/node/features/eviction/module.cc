#include "node/features/eviction/module.h"

#include <string>

#include "base/mutant.h"
#include "model/keyspaces/eviction_policy.h"

namespace kvorum::node {

EvictionModule::EvictionModule(const Deps& deps)
    : limit({deps.runtime, deps.cluster.queries, deps.partitions, deps.ordered.groups},
            deps.cluster.metadata),
      access(deps.runtime, deps.cluster, limit),
      counter(deps.partitions),
      evictor({deps.runtime, deps.cluster, deps.partitions, limit, access, counter}),
      metadata_(deps.cluster.metadata) {
  deps.ordered.partition_deps.observers.push_back(&access);
  deps.ordered.partition_deps.observers.push_back(&evictor);
  deps.cluster.query_router.add<KeysReadReport>(access);
  deps.cluster.query_router.add<ColdnessReport>(evictor);
  deps.cluster.keyspaces.set_usage_lookup([this](const Keyspace& keyspace) {
    limit.refresh_all();
    const auto usage = limit.usage_of(keyspace);
    return Keyspaces::Usage{usage.bytes, counter.of(keyspace),
                            usage.feed_limit * kMaxmemoryPerFeedByte};
  });
  const auto normalize_size = [](ByteView text) {
    return parse_memory_value(text).transform(
        [](std::uint64_t bytes) { return std::to_string(bytes); });
  };
  deps.cluster.settings.define(
      {"maxmemory", Settings::Scope::kCluster, "0", normalize_size, [this](ByteView text) {
         configure(KVORUM_MUTANT(kIgnoreMaxmemory) ? 0 : parse_memory_value(text).value_or(0),
                   limit.shared().policy());
       }});
  const auto normalize_policy = [](ByteView text) {
    return parse_eviction_policy(text).transform(
        [](const auto& policy) { return Bytes(policy.name); });
  };
  deps.cluster.settings.define(
      {"maxmemory-policy", Settings::Scope::kCluster, Bytes(EvictionPolicy().name),
       normalize_policy, [this](ByteView text) {
         configure(limit.shared().bytes(), parse_eviction_policy(text).value_or(EvictionPolicy()));
       }});
}

void EvictionModule::configure(std::uint64_t shared_bytes, EvictionPolicy shared_policy) {
  limit.configure(shared_bytes, shared_policy);
  access.configure();
  evictor.configure();
}

void EvictionModule::on_metadata() {
  configure(limit.shared().bytes(), limit.shared().policy());
  counter.forget_dropped(metadata_);
}

void EvictionModule::drain() {
  if (!limit.is_on() && !access.is_on()) {
    return;
  }
  limit.drain();
  access.drain();
  evictor.drain();
}

}  // namespace kvorum::node
