// Kinds of commands that the advisor treats specially.
#pragma once

#include "model/command.h"
#include "model/levels/level.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// Whether it waits for an item or takes one away, as the consumer of a queue does.
bool consumes_items(const Command& command);

// Whether it reads only a key's type, TTL or size, as key browsers and monitoring probes do.
bool inspects_key(const Command& command);

// Whether it is a write that does more than delete a key or change its TTL.
bool stores_value(const Command& command);

// Whether it is a local read with which the memcached front end learns the keyspace's type, or
// guesses the value for a compare-and-set.
bool is_protocol_probe(const Session& session, const Command& command, const Request& request);

// Whether a read at this provided level needs only one replica.
bool is_local_read_level(const Level& met, bool is_leaderless);

// Whether it is a key of kvorum's own probes or of the console's experiments.
bool is_tool_key(ByteView key);

// Django's cache_page writes two keys after a miss of either: a page and its list of headers.
bool is_django_page(ByteView key);

}  // namespace kvorum::node
