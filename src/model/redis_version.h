// The version of Redis that kvorum announces. Clients choose their commands by it.
#pragma once

namespace kvorum {

inline constexpr const char* kRedisVersion = "7.4.0";
inline constexpr int kRedisVersionNumber = 0x070400;

}  // namespace kvorum
