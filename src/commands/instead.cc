#include "commands/instead.h"

#include "base/ascii.h"

namespace kvorum::node {
namespace {

struct Instead {
  ByteView names;  // between blanks
  ByteView text;
};
constexpr Instead kInstead[] = {
    {" SWAPDB MOVE ",
     "each database has its own log, so no command can change two of them atomically; SELECT "
     "the other one instead"},
    {" PSYNC ", "kvorum has no Redis replicas; export its data with kvorum export"},
    {" CLUSTER ASKING ",
     "connect as to a single server, or use the Cluster port (--redis-cluster)"},
    {" SENTINEL ", "send it to the Sentinel port, which is sentinel_port in cluster.toml"},
    {" REPLICAOF SLAVEOF FAILOVER ", "nodes elect their leader automatically; KV.STATUS shows it"},
};

}  // namespace

ByteView instead_of(ByteView command) {
  const auto word = " " + upper(command) + " ";
  for (const auto& [names, text] : kInstead) {
    if (names.find(word) != ByteView::npos) {
      return text;
    }
  }
  return {};
}

}  // namespace kvorum::node
