// Any bytes, as a log of a history. Checksums would reject most of them, so they are also read as a
// list of types and payloads, which get valid frames.
#include <sys/mman.h>

#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "history/log_file.h"

namespace kvorum::history {
namespace {

Bytes framed(ByteView payloads) {
  Bytes log(kLogSignature);
  put_fixed(log, kLogFormat);
  std::uint64_t chain = 0;
  for (Reader reader(payloads); !reader.rest().empty();) {
    const auto type = reader.fixed<std::uint8_t>();
    const auto start = node::begin_frame(log);
    log += reader.bytes();
    node::end_frame(type, start, chain, log);
  }
  return log;
}

void read_log(ByteView bytes) {
  File file("log", ::memfd_create("log", MFD_CLOEXEC));
  const auto written = file.write(0, bytes);
  CHECK(written.has_value());
  auto reader = LogReader::open(std::move(file));
  if (!reader) {
    return;
  }
  for (auto frame = reader->next(); frame && *frame; frame = reader->next()) {
    CHECK(reader->offset() <= bytes.size());
    if (const auto* description = std::get_if<LogEntries>(&**frame)) {
      const auto entries = reader->read_entries(*description);
      CHECK(!entries || (entries->front().index == description->first &&
                         entries->back().index == description->last.index));
    }
  }
}

}  // namespace
}  // namespace kvorum::history

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace kvorum::history;
  const kvorum::ByteView bytes(reinterpret_cast<const char*>(data), size);
  read_log(bytes);
  read_log(framed(bytes));
  return 0;
}
