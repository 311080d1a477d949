// The twin test, with the fuzzer's input as the source of its decisions.
#include <cstddef>
#include <cstdint>

#include "base/checksum.h"
#include "twin/run.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const kvorum::ByteView input(reinterpret_cast<const char*>(data), size);
  kvorum::twin::Events events;
  kvorum::twin::Run run(kvorum::checksum(input.substr(0, 2)), events, input);
  while (run.has_input()) {
    run.step();
  }
  run.finish();
  return 0;
}
