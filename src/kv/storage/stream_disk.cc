// Checkpoints of streams. Their chunks are ordered by their contents, so the key's record does not
// list them, and a checkpoint visits only those that changed.
#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "base/checksum.h"
#include "kv/storage/large.h"

namespace kvorum::kv {

std::uint64_t Large::stream_digest() const {
  const struct {
    StreamHeader header;
    std::uint64_t entries;
    std::uint64_t groups;
  } parts{stream_, order_.sums().digest, names_.sums().digest};
  const auto bytes = std::bit_cast<std::array<char, sizeof parts>>(parts);
  return checksum({bytes.data(), bytes.size()});
}

void Large::write_stream(const Chunks::Put& put, const Chunks::Gone& gone, Bytes& record) {
  std::vector<std::uint32_t> written;
  order_.write(put, gone, written);
  names_.write(put, gone, written);
  put_fixed(record, stream_);
}

void Large::load_stream_header(Reader& record) {
  stream_ = std::bit_cast<StreamHeader>(record.fixed<std::array<char, sizeof stream_>>());
}

bool Large::load_stream(Reader& record, LoadedChunks& chunks) {
  load_stream_header(record);
  auto found = chunks.extract(id_);
  return (found.empty() || load_sorted(found.mapped().chunks)) && record.done();
}

bool Large::load_sorted(LoadedCollection::Numbered& chunks) {
  std::vector<Chunks::Branch> first;
  std::vector<Chunks::Branch> second;
  for (auto& [number, chunk] : chunks) {
    if (chunk.sums.elements == 0 || !has_stream_layout(type_of(number))) {
      return false;
    }
    (number % 2 == 1 ? first : second).push_back(std::move(chunk));
  }
  for (auto [sequence, loaded] : {std::pair(&order_, &first), std::pair(&names_, &second)}) {
    std::sort(loaded->begin(), loaded->end(), [](const auto& a, const auto& b) {
      return Reader(a.node->bytes).bytes() < Reader(b.node->bytes).bytes();
    });
    if (!loaded->empty()) {
      sequence->load(std::move(*loaded));
    }
  }
  return true;
}

}  // namespace kvorum::kv
