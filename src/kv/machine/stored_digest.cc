#include "kv/machine/stored_digest.h"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "base/big_endian.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "kv/commands/scripts.h"
#include "kv/machine/clients.h"
#include "kv/storage/stored_row.h"

namespace kvorum::kv {
namespace {

// Does not keep the client, whose replies may be large.
template <class Client>
bool add_client_digest(ByteView key, ByteView value, std::uint64_t& sum) {
  ClientTable<Client> one;
  if (key.size() != 1 + sizeof(std::uint64_t) ||
      !one.load(ClientId(big_endian<std::uint64_t>(key.substr(1))), value)) {
    return false;
  }
  sum += one.digest();
  return true;
}

}  // namespace

// What the digest of one large collection needs of its chunks.
class ChunkDigests {
 public:
  // In ascending order of their numbers.
  void add(std::uint32_t number, Type type, ByteView elements) {
    const auto sums = Chunks::load(type, number, elements, false).sums;
    chunks_.push_back({sums.digest, sums.power, number});
    difference_ += index_difference(type, number, elements);
    if (has_stream_layout(type)) {
      chunks_.back().name = static_cast<std::uint32_t>(first_names_.size());
      first_names_.emplace_back(Reader(elements).bytes());
    }
  }

  // Whether Large::load() would accept the key's record with these chunks.
  bool matches(const StoredRow& row) const {
    const ChunkRoom room;
    Reader record(row.value);
    auto [large, expected] = Large::load_head(room, collection_type(row.type), record);
    std::array<Chunks::Branch, 2> sequences;
    std::size_t listed = 0;
    if (has_stream_layout(large.type())) {
      large.load_stream_header(record);
    } else if (!add_listed(record, sequences[0].sums, listed) ||
               !add_listed(record, sequences[1].sums, listed)) {
      return false;
    }
    for (const auto* chunk : sorted_by_name()) {
      sequences[chunk->number % 2 == 1 ? 0 : 1].sums += chunk->sums();
    }
    large.order_.load({sequences[0]});
    large.names_.load({sequences[1]});
    return record.done() && listed + first_names_.size() == chunks_.size() && difference_ == 0 &&
           large.digest() == expected;
  }

 private:
  struct Chunk {
    static constexpr std::uint32_t kListed = UINT32_MAX;

    std::uint64_t digest = 0;
    std::uint64_t power = 1;
    std::uint32_t number = 0;
    std::uint32_t name = kListed;  // an index of first_names_, unless the key's record lists it

    Chunks::Sums sums() const { return {.digest = digest, .power = power}; }
  };

  bool add_listed(Reader& record, Chunks::Sums& sums, std::size_t& listed) const {
    for (auto left = record.varint(); left > 0; --left, ++listed) {
      const auto number = record.fixed<std::uint32_t>();
      const auto chunk = std::ranges::lower_bound(chunks_, number, {}, &Chunk::number);
      if (!record.ok() || chunk == chunks_.end() || chunk->number != number) {
        return false;
      }
      sums += chunk->sums();
    }
    return true;
  }

  std::vector<const Chunk*> sorted_by_name() const {
    std::vector<const Chunk*> sorted;
    for (const auto& chunk : chunks_) {
      if (chunk.name != Chunk::kListed) {
        sorted.push_back(&chunk);
      }
    }
    std::ranges::sort(sorted, {},
                      [this](const Chunk* chunk) { return ByteView(first_names_[chunk->name]); });
    return sorted;
  }

  std::vector<Chunk> chunks_;
  std::vector<Bytes> first_names_;
  std::uint64_t difference_ = 0;  // see index_difference()
};

std::uint64_t DigestParts::combined() const {
  Bytes all;
  put_fixed(all, log_time.value());
  for (const auto part : {keys, deletions, node_clients, once_clients, scripts}) {
    put_fixed(all, part);
  }
  if (feed) {
    put_fixed(all, *feed);
  }
  return checksum(all);
}

std::optional<std::uint64_t> stored_fingerprint(ByteView key, ByteView value) {
  const auto row = decode_row(value);
  if (!row || key.size() < kRowKeyHead) {
    return std::nullopt;
  }
  const auto value_sum = Large::id_of(row->type, row->value)
                             ? Reader(row->value.substr(Large::kHandleBytes)).fixed<std::uint64_t>()
                             : checksum(row->value);
  return Table::fingerprint(checksum(key.substr(kRowKeyHead)), *row, value_sum);
}

struct StoredDigest::State {
  bool add_key(ByteView key, ByteView value) {
    const auto fingerprint = stored_fingerprint(key, value);
    const auto row = decode_row(value);
    if (!fingerprint || !row) {
      return false;
    }
    sums.keys += *fingerprint;
    const auto id = Large::id_of(row->type, row->value);
    if (!id) {
      return true;
    }
    const bool matches = collections[*id].matches(*row);  // an empty stream has no chunks
    collections.erase(*id);
    return matches || KVORUM_MUTANT(kUncheckedChunks);
  }

  bool add_chunk(ByteView key, ByteView value) {
    const auto place = place_of_chunk(key);
    const auto type = type_of_chunk(value);
    if (!place || !type) {
      return false;
    }
    collections[place->collection].add(place->number, *type, value.substr(1));
    return true;
  }

  DigestParts sums;
  std::map<std::uint64_t, ChunkDigests> collections;
  Deletions deletions;
  Scripts scripts{PartitionId(), Options()};
};

StoredDigest::StoredDigest() : state_(std::make_unique<State>()) {}
StoredDigest::~StoredDigest() = default;
StoredDigest::StoredDigest(StoredDigest&&) noexcept = default;
StoredDigest& StoredDigest::operator=(StoredDigest&&) noexcept = default;

bool StoredDigest::add(ByteView key, ByteView value) {
  if (key.starts_with(kRowType)) {
    return state_->add_key(key, value);
  }
  if (key.starts_with(kChunkType)) {
    return state_->add_chunk(key, value);
  }
  if (key.starts_with(kNodeClientType)) {
    return add_client_digest<NodeClient>(key, value, state_->sums.node_clients);
  }
  if (key.starts_with(kOnceClientType)) {
    return add_client_digest<OnceClient>(key, value, state_->sums.once_clients);
  }
  if (key == Deletions::kStoreKey) {
    return state_->deletions.load(value);
  }
  if (key == Feed::kStoreKey) {
    const auto feed = Feed::decode(value);
    state_->sums.feed = feed ? std::optional(feed->digest()) : std::nullopt;
    return feed.has_value();
  }
  return Scripts::has(key) && state_->scripts.load_for_digest(key, value);
}

bool StoredDigest::is_complete() const { return state_->collections.empty(); }

DigestParts StoredDigest::parts(WallMs log_time) const {
  auto all = state_->sums;
  all.log_time = log_time;
  all.deletions = state_->deletions.digest();
  all.scripts = state_->scripts.digest();
  return all;
}

}  // namespace kvorum::kv
