// The long payloads that wait in peer queues. A record that goes to several replicas, or is sent
// again, takes its memory only once, and the checksum of each part is computed only once.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "model/entry.h"
#include "wire/peer.h"

namespace kvorum::net {

class SharedPayloads {
 public:
  // A link that is more parts behind the others computes its checksums again.
  static constexpr std::size_t kMaxPartHeads = 256;

  // Returns an equal payload if one is still in use, and otherwise `bytes`.
  SharedBytes intern(Bytes bytes) {
    std::erase_if(payloads_, [](const auto& payload) { return payload.expired(); });
    for (const auto& payload : payloads_) {
      if (auto known = payload.lock(); *known == bytes) {
        return known;
      }
    }
    auto added = share(std::move(bytes));
    payloads_.emplace_back(added);
    return added;
  }

  // The result of wire::encode_part_head(), valid until the next call. `part` lies in `payload`.
  ByteView part_head(const SharedBytes& payload, ByteView part) {
    const auto known = std::ranges::find_if(heads_, [part](const PartHead& one) {
      return one.data == part.data() && one.size == part.size() && !one.payload.expired();
    });
    if (known != heads_.end()) {
      return known->head;
    }
    if (heads_.size() == kMaxPartHeads) {
      heads_.pop_back();
    }
    heads_.push_front({payload, part.data(), part.size(), {}});
    wire::encode_part_head(part, payload->size(), heads_.front().head);
    return heads_.front().head;
  }

 private:
  struct PartHead {
    SharedBytes::weak_type payload;  // once it has expired, another one may have its address
    const char* data;
    std::size_t size;
    Bytes head;
  };

  std::vector<SharedBytes::weak_type> payloads_;  // all owners are on one thread
  std::deque<PartHead> heads_;                    // the newest first
};

}  // namespace kvorum::net
