// The protocols that a server speaks beside Redis' and HTTP, each on a port of its own: a row for
// each, of which flags, settings and listeners are made.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "front/front.h"
#include "wire/resp.h"

namespace kvorum::app {

struct Protocol {
  const char* flag;     // of `server` and `cluster start`
  const char* setting;  // of a [[node]] in cluster.toml
  const char* title;
  const char* serves;    // what the flags' help says about it
  std::uint32_t offset;  // of its ports, above the base port of `cluster start`
  front::Factory (*make)(const wire::RequestLimits& limits);
  // What a client is told that has to go at once, as the protocol says it.
  ByteView too_many;
  ByteView tls_alone;
};

inline constexpr std::size_t kProtocolCount = 2;
extern const std::array<Protocol, kProtocolCount> kProtocols;

// One of each, in the order of the rows.
template <class T>
using PerProtocol = std::array<T, kProtocolCount>;

}  // namespace kvorum::app
