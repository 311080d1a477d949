// How a cluster begins, and how its nodes tell one another from those of another cluster
// (docs/internals/cluster.md, Bootstrap).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/ids.h"
#include "health/phrases.h"
#include "store/store.h"

namespace kvorum::node {

// The formation that this disk belongs to; 0: none, or by a program that told none.
Result<Formation> read_formation(const store::Store& store);
store::Operation put_formation(Formation formation);

// Set while a backup is being restored into the store.
store::Operation put_restoring(bool restoring);
// kConfig: that did not finish.
Result<void> check_restored(const store::Store& store);

// kConfig: group 0 on this disk was made of other nodes than `members`.
Result<void> check_members(const store::Store& store, const std::vector<NodeId>& members);

using status::name_nodes;

}  // namespace kvorum::node
