#include "app/common/config/protocols.h"

#include <spdlog/spdlog.h>

#include <ctime>
#include <memory>

#include "app/common/version.h"
#include "base/shown_text.h"
#include "front/memcached_front.h"
#include "front/three_byte_front.h"

namespace kvorum::app {
namespace {

front::Factory memcached(const wire::RequestLimits& limits) {
  front::MemcachedOptions options;
  options.limits.value_bytes = limits.bulk_bytes;
  options.limits.drain_bytes = limits.drain_bytes;
  options.request_bytes = limits.request_bytes;
  options.version = kVersion;
  options.unix_time_s = [] { return std::int64_t{std::time(nullptr)}; };
  return [options](Bytes& out) { return std::make_unique<front::MemcachedFront>(options, out); };
}

front::Factory three_byte(const wire::RequestLimits&) {
  const auto log = [](ByteView line) { spdlog::info("{}", printable(line)); };
  return [log](Bytes& out) { return std::make_unique<front::ThreeByteFront>(log, out); };
}

}  // namespace

const std::array<Protocol, kProtocolCount> kProtocols{{
    {"--memcached", "memcached_port", "memcached", "memcached clients", 3000, memcached,
     "SERVER_ERROR too many clients\r\n", "SERVER_ERROR this port requires TLS\r\n"},
    {"--three-byte", "three_byte_port", "three bytes", "the three-byte protocol (px2, gx, d)", 4000,
     three_byte, "E ERR too many clients\n", "E ERR this port requires TLS\n"},
}};

}  // namespace kvorum::app
