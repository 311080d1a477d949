// The classes of keyspace notifications: the flags of the setting notify-keyspace-events.
#pragma once

#include <cstdint>

namespace kvorum {

using EventClasses = std::uint16_t;
enum EventClass : EventClasses {
  kGenericEvents = 1 << 0,
  kStringEvents = 1 << 1,
  kListEvents = 1 << 2,
  kSetEvents = 1 << 3,
  kHashEvents = 1 << 4,
  kZsetEvents = 1 << 5,
  kExpiredEvents = 1 << 6,
  kEvictedEvents = 1 << 7,
  kStreamEvents = 1 << 8,
  kNewKeyEvents = 1 << 10,
  kKeyspaceChannel = 1 << 11,
  kEventChannel = 1 << 12,
  kMissEvents = 1 << 13,
};

}  // namespace kvorum
