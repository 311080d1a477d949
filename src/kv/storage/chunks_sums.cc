// How the sums of chunks and forks are computed, and updated after a change.
#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/checksum.h"
#include "kv/storage/chunks.h"

namespace kvorum::kv {
namespace {

constexpr std::uint64_t kFactor = 0x9e3779b97f4a7c15;  // of the digest; odd

// kFactorPowers[i][n] is kFactor to the power of n * 256^i.
constexpr auto kFactorPowers = [] {
  std::array<std::array<std::uint64_t, 256>, sizeof(std::uint64_t)> tables{};
  auto base = kFactor;
  for (auto& table : tables) {
    std::uint64_t power = 1;
    for (auto& entry : table) {
      entry = power;
      power *= base;
    }
    base = power;
  }
  return tables;
}();

// Modulo 2^64, so an exponent that has wrapped around below zero gives the inverse.
constexpr std::uint64_t factor_power(std::uint64_t exponent) {
  // Small exponents skip the loop, whose length the processor cannot predict.
  auto power = kFactorPowers[0][exponent & 0xff] * kFactorPowers[1][exponent >> 8 & 0xff];
  exponent >>= 16;
  for (std::size_t i = 2; exponent != 0; ++i, exponent >>= 8) {
    power *= kFactorPowers[i][exponent & 0xff];
  }
  return power;
}
constexpr std::uint64_t kOneRemoved = ~std::uint64_t{0};
constexpr std::uint64_t kInverseFactor = factor_power(kOneRemoved);
static_assert(kInverseFactor * kFactor == 1);

// Only the count, the digest and the power.
Chunks::Sums sums_of(Type type, ByteView elements) {
  work::charge_bytes(elements.size());
  const auto sums = with_element_format(type, [elements](auto format) {
    std::uint64_t count = 0;
    std::uint64_t digest = 0;
    std::uint64_t power = 1;
    for (std::size_t at = 0; at < elements.size(); ++count, power *= kFactor) {
      const auto end = decode_element(format, elements, at).end;
      digest += power * checksum({elements.data() + at, end - at});
      at = end;
    }
    return Chunks::Sums{.elements = count, .digest = digest, .power = power};
  });
  work::charge(kElementDecodeNs * static_cast<std::int64_t>(sums.elements));
  return sums;
}

// Updates the count, the digest and the power of `whole` after a part of it has changed, which has
// `preceding` elements before it. If the part's length has changed, the terms after it shift. That
// takes the digest of what precedes the part, or of what follows it, whichever is shorter.
template <class Digest>
void replace_part(Chunks::Sums& whole, std::uint64_t preceding, const Chunks::Sums& before,
                  const Chunks::Sums& after, const Digest& digest_of_side) {
  const auto power = factor_power(preceding);
  if (const auto growth = after.elements - before.elements; growth != 0) {
    const auto scale = growth == kOneRemoved ? kInverseFactor : factor_power(growth);
    const bool use_front = 2 * preceding + before.elements <= whole.elements;
    const auto side = digest_of_side(use_front);
    const auto following =
        use_front ? whole.digest - side - power * before.digest : power * before.power * side;
    whole.digest += (scale - 1) * following;
    whole.power *= scale;
    whole.elements += growth;
  }
  whole.digest += power * (after.digest - before.digest);
}

}  // namespace

Chunks::Sums Chunks::sums_of_element(ByteView element) {
  return element.empty() ? Sums()
                         : Sums{.elements = 1, .digest = checksum(element), .power = kFactor};
}

std::uint64_t Chunks::weight_of(std::uint64_t place) { return factor_power(place); }

std::uint64_t Chunks::first_order(Type type, ByteView elements) {
  if (elements.empty() || is_sequence(type)) {
    return 0;
  }
  const auto first = read_element(type, elements, 0);
  if (has_stream_layout(type)) {
    return prefix_order_of(first.name);
  }
  return has_scores(type) ? order_of(first.score) : order_of(first.name);
}

std::uint64_t Chunks::bytes_between(std::uint64_t least, std::uint64_t most) const {
  // The offsets of the last chunk whose first order is accepted, or of the first chunk.
  const auto last_chunk = [this](const auto& accepts) {
    const Branch* at = &top_;
    std::uint64_t offset = 0;
    for (auto height = height_; height > 0; --height) {
      const auto& branches = at->node->branches;
      for (at = branches.data(); at != &branches.back() && accepts(at[1].sums.first); ++at) {
        offset += at->sums.bytes;
      }
    }
    return Span{offset, offset + at->sums.bytes};
  };
  const auto first = last_chunk([least](std::uint64_t order) { return order < least; }).first;
  const auto end = last_chunk([most](std::uint64_t order) { return order <= most; }).end;
  return end - std::min(first, end);
}

// Recomputes the sums and the index from the elements. The node must not be shared.
void Chunks::sum_up(Type type, Branch& chunk) {
  const ByteView bytes = chunk.node->bytes;
  chunk.node->index = ChunkIndex(type, bytes);
  auto sums = sums_of(type, bytes);
  sums.first = first_order(type, bytes);
  sums.bytes = bytes.size();
  sums.hot = bytes.size() + chunk.node->index.memory_bytes();
  sums.dirty = chunk.dirty ? bytes.size() : 0;
  sums.chunks = 1;
  chunk.sums = sums;
}

// The same for a fork, from the sums of its children.
void Chunks::sum_up_fork(Branch& fork) const {
  auto& node = *fork.node;
  if (is_sequence(type_)) {
    fork.sums = total(node.branches);
    return;
  }
  const auto bytes = node.branches.size() * sizeof(ForkIndex::Entry);
  if (bytes > node.bytes.capacity() || 2 * bytes < node.bytes.capacity()) {
    Bytes(bytes, '\0').swap(node.bytes);
  }
  node.bytes.resize(bytes);
  Sums sums;
  std::size_t child = 0;
  for (const auto& branch : node.branches) {
    ForkIndex::set(node.bytes, child++, {branch.sums.first, sums.elements});
    sums += branch.sums;
  }
  fork.sums = sums;
}

void Chunks::check_index(const Node& fork) const {
  const ForkIndex index(fork.bytes);
  CHECK_EQ(index.size(), is_sequence(type_) ? 0 : fork.branches.size());
  std::uint64_t preceding = 0;
  for (std::size_t child = 0; child < index.size(); ++child) {
    const auto& sums = fork.branches[child].sums;
    CHECK(index.first(child) == sums.first && index.preceding(child) == preceding,
          "a fork's index differs from its children");
    preceding += sums.elements;
  }
}

// Call it before one element is inserted, removed or replaced at the bytes `replaced`.
void Chunks::update_digest(Branch& chunk, const Edit& change, Span replaced) const {
  const ByteView bytes = chunk.node->bytes;
  const auto before = sums_of_element(bytes.substr(replaced.first, replaced.size()));
  replace_part(chunk.sums, change.place, before, sums_of_element(change.bytes), [&](bool front) {
    const auto side = front ? bytes.substr(0, replaced.first) : bytes.substr(replaced.end);
    return sums_of(type_, side).digest;
  });
}

// Call it after one child has changed, whose sums were `before`.
void Chunks::update_fork(Branch& fork, Child child, const Sums& before) {
  const auto& branches = fork.node->branches;
  const auto& after = branches[child.at].sums;
  if (auto& index = fork.node->bytes; !index.empty()) {
    ForkIndex::update(index, child.at, after.first, after.elements - before.elements);
  }
  auto& sums = fork.sums;
  sums.bytes += after.bytes - before.bytes;
  sums.hot += after.hot - before.hot;
  sums.dirty += after.dirty - before.dirty;
  sums.chunks += after.chunks - before.chunks;
  sums.cold += after.cold - before.cold;
  sums.first = child.at == 0 ? after.first : sums.first;
  replace_part(sums, child.preceding, before, after, [&](bool front) {
    const auto first = front ? 0 : child.at + 1;
    std::uint64_t digest = 0;
    for (auto i = front ? child.at : branches.size(); i > first; --i) {
      digest = branches[i - 1].sums.digest + branches[i - 1].sums.power * digest;
    }
    return digest;
  });
}

}  // namespace kvorum::kv
