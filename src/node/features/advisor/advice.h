// Turns observations into a level to try, and warnings. `kvorum advise` and the console only
// display the result.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "access/rules.h"
#include "model/keyspaces/keyspace.h"
#include "node/features/advisor/observations.h"

namespace kvorum::node {

// With fewer compared reads, the advisor reports no share and suggests nothing.
inline constexpr std::uint64_t kMinAdviceSamples = 30;

struct Advice {
  Bytes prefix;
  PrefixCounts counts;
  std::uint64_t stale_ppm = 0;  // of the compared reads, including those that failed
  std::string stale_text;       // that share with its uncertainty, for people
  std::string level;            // to try; empty if there is none
  std::string command;          // that sets it
  std::string evidence;         // what the suggestion rests on
  std::string risk;             // one sentence: what reads at that level would have returned
  std::string unknown;          // why the advisor cannot tell, if so
  std::vector<std::string> warnings;
};

// One entry for each row.
std::vector<Advice> advise(const Keyspace& keyspace, const Observations::Rows& rows,
                           const Observations::Gaps& gaps);

// Whether the user may read every key with this prefix. `~cache:a*` does not cover "cache:".
// Without a database, the user needs all of them.
bool may_read_whole_prefix(const access::User& user, ByteView prefix,
                           const access::Database& database = {});

// An argument for the prompt of redis-cli or `kvorum cli`. A shell would expand nothing in it.
std::string prompt_argument(ByteView bytes);

}  // namespace kvorum::node
