// Acknowledged writes that a leaderless keyspace discarded in favor of a concurrent write.
#pragma once

#include <cstddef>
#include <vector>

#include "model/history.h"
#include "wire/reply_parser.h"

namespace kvorum::lab {

// `lists` has each node's reply to KV.CONFLICTS. A write counts once, however many nodes list it.
std::size_t count_conflict_losses(const std::vector<HistoryRecord>& history,
                                  const std::vector<wire::Reply>& lists);

}  // namespace kvorum::lab
