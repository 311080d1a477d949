// The long payloads that wait in peer queues. A record that goes to several replicas, or is sent
// again, takes its memory only once.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "model/entry.h"

namespace kvorum::net {

class SharedPayloads {
 public:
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

 private:
  std::vector<SharedBytes::weak_type> payloads_;  // all owners are on one thread
};

}  // namespace kvorum::net
