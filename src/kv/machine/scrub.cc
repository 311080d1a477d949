#include "kv/machine/scrub.h"

#include <utility>

#include "base/checksum.h"
#include "base/sha1.h"
#include "kv/machine/state.h"
#include "kv/machine/stored_digest.h"

namespace kvorum::kv {
namespace {

// What a cache miss and a disk read count against the budget, in bytes.
constexpr std::size_t kScrubItemCost = 256;
constexpr std::size_t kScrubReadCost = 8192;

bool has_contents(const Chunks::Branch& chunk, Type type, ByteView elements) {
  const auto actual = Chunks::load(type, chunk.number, elements, false).sums;
  return actual.digest == chunk.sums.digest && actual.elements == chunk.sums.elements;
}

}  // namespace

std::uint64_t Scripts::digest() const {
  Bytes all;
  put_fixed(all, moment_);
  for (const auto& [id, text] : texts_) {
    put_bytes(all, id);
    put_fixed(all, text.version.packed);
  }
  for (const auto& [name, library] : libraries_) {
    put_bytes(all, name);
    put_bytes(all, library.id);
  }
  if (catalog_.revision != 0) {
    all += catalog_.encode();
  }
  return checksum(all);
}

std::uint64_t Machine::state_digest() const { return digest_parts().combined(); }

DigestParts Machine::digest_parts() const {
  const auto& s = *state_;
  DigestParts parts{s.log_time,       s.table.digest(),        s.table.deletions().digest(),
                    s.nodes.digest(), s.once_clients.digest(), s.scripts.digest()};
  if (const auto& feed = s.table.feed()) {
    parts.feed = feed->digest();
  }
  return parts;
}

ScrubStep Machine::scrub(std::size_t budget) { return state_->scrubber.step(*state_, budget); }

bool Machine::corrupt(ByteView key, bool silently) {
  auto& table = state_->table;
  const auto spot = table.look(key);
  if (spot.row == nullptr || !spot.row->is_flat_string() || spot.row->cold() ||
      spot.row->value_size() == 0) {
    return false;
  }
  const auto flipped = static_cast<char>(spot.row->value().front() ^ 1);
  if (silently) {
    *(*spot.link)->value_data() = flipped;
  } else {
    table.splice(spot, 0, ByteView(&flipped, 1), spot.row->version());
  }
  return true;
}

ScrubStep Scrubber::step(Machine::State& state, std::size_t budget) {
  ScrubStep result;
  for (std::size_t spent = 0; spent < budget && !result.finished;) {
    if (const auto cost = next(state, result)) {
      spent += *cost;
      continue;
    }
    client_ = ClientId();
    script_.clear();
    result.finished = phase_ == Phase::kLibraries;
    phase_ = result.finished ? Phase::kKeys : static_cast<Phase>(static_cast<int>(phase_) + 1);
  }
  return result;
}

std::optional<std::size_t> Scrubber::next(Machine::State& state, ScrubStep& result) {
  const auto next_script = [&](const auto& scripts, auto id_of) -> std::optional<std::size_t> {
    const auto found = scripts.upper_bound(script_);
    if (found == scripts.end()) {
      return std::nullopt;
    }
    script_ = found->first;
    result.damaged |= sha1_hex(*found->second.text) != id_of(*found);
    return kScrubItemCost + found->second.text->size();
  };
  switch (phase_) {
    case Phase::kKeys:
      return sequences_.empty() ? next_bucket(state.table, result)
                                : next_chunk(state.table, result);
    case Phase::kNodeClients:
      return next_client(state.nodes, result);
    case Phase::kOnceClients:
      return next_client(state.once_clients, result);
    case Phase::kTexts:
      return next_script(state.scripts.texts_, [](const auto& text) { return text.first; });
    case Phase::kLibraries:
      break;
  }
  return next_script(state.scripts.libraries(), [](const auto& one) { return one.second.id; });
}

std::optional<std::size_t> Scrubber::next_bucket(Table& table, ScrubStep& result) {
  if (table.scrub_position_ >= Rows::kEnd || table.size() == 0) {
    result.damaged |= std::exchange(table.scrub_digest_, 0) != table.digest();
    result.damaged |= !table.deletions().matches_digest();
    table.scrub_position_ = 0;
    return std::nullopt;
  }
  bucket_.clear();
  table.rows().next_bucket(table.scrub_position_, bucket_);
  std::size_t cost = kScrubItemCost * bucket_.size();
  for (const auto* row : bucket_) {
    if (row->gone()) {
      continue;
    }
    table.scrub_digest_ += table.fingerprint(checksum(row->key()), *row, table.large(*row));
    cost += row->bytes();
    if (row->cold()) {
      result.cold.push_back({stored_key(*row), row->version()});
      cost += kScrubReadCost;
    } else if (const auto* large = table.large(*row)) {
      sequences_.push_back({large->id(), false});
      sequences_.push_back({large->id(), true});
    }
  }
  return cost;
}

const Chunks::Branch* Scrubber::find_chunk(const Table& table, Sequence& at, Type& type) {
  const auto found = table.larges_.find(at.collection);
  if (found == table.larges_.end()) {
    return nullptr;
  }
  const auto& chunks = at.by_name ? found->second.names_ : found->second.order_;
  if (at.place >= chunks.size()) {
    return nullptr;
  }
  const auto* branch = &chunks.top_;
  std::uint64_t first = 0;
  for (auto height = chunks.height_; height > 0; --height) {
    branch = branch->node->branches.data();
    for (; at.place - first >= branch->sums.elements; ++branch) {
      first += branch->sums.elements;
    }
  }
  at.place = first;
  type = chunks.type_;
  return branch;
}

std::size_t Scrubber::next_chunk(const Table& table, ScrubStep& result) {
  auto& at = sequences_.back();
  Type type{};
  const auto* chunk = find_chunk(table, at, type);
  if (chunk == nullptr) {
    sequences_.pop_back();
    return kScrubItemCost;
  }
  if (chunk->cold) {
    result.cold.push_back(
        {chunk_key(at.collection, chunk->number), Version{chunk->sums.digest}, at.place});
  } else {
    result.damaged |= !has_contents(*chunk, type, chunk->node->bytes);
  }
  at.place += chunk->sums.elements;
  return chunk->sums.bytes + (chunk->cold ? kScrubReadCost : kScrubItemCost);
}

bool Scrubber::matches(const Table& table, const ColdRow& chunk,
                       const std::optional<Bytes>& stored) {
  const auto place = place_of_chunk(chunk.key).value_or(ChunkPlace());
  Sequence at{place.collection, place.number % 2 == 0, chunk.place};
  Type type{};
  const auto* found = find_chunk(table, at, type);
  if (found == nullptr || !found->cold || found->number != place.number ||
      found->sums.digest != chunk.version.packed) {
    return true;
  }
  return stored && stored->size() == 1 + found->sums.bytes &&
         has_contents(*found, type, ByteView(*stored).substr(1));
}

template <class Clients>
std::optional<std::size_t> Scrubber::next_client(const Clients& clients, ScrubStep& result) {
  const auto found = clients.clients_.upper_bound(client_);
  if (found == clients.clients_.end()) {
    return std::nullopt;
  }
  client_ = found->first;
  const auto& slot = found->second;
  const auto bytes = slot.digest_input(client_);
  result.damaged |= slot.digest && *slot.digest != checksum(bytes);
  return kScrubItemCost + bytes.size();
}

}  // namespace kvorum::kv
