#include "node/base/client_memory.h"

#include <numeric>

#include "base/check.h"

namespace kvorum::node {

ClientMemory::ClientMemory() : shared_(open_account()) {}
ClientMemory::~ClientMemory() = default;

AccountPtr ClientMemory::open_account() { return {new ClientAccount(*this)}; }

std::size_t ClientMemory::small_bytes() const {
  return std::clamp(limit_ / 4 / accounts_, kMinSmallBytes, kMaxSmallBytes);
}

std::size_t ClientMemory::counted() const {
  const auto fixed = used(MemoryKind::kConnections) + used(MemoryKind::kPeerSubscriptions);
  const auto overdraft = (overdrawn_ != nullptr ? overdrawn_->transient_bytes() : 0) +
                         (hosted_overdrawn_ != nullptr ? hosted_overdrawn_->transient_bytes() : 0);
  return used_ - overdraft - fixed + std::min(fixed, limit_ / 2);
}

void ClientMemory::set_overdraft(AccountPtr account) { overdrawn_ = std::move(account); }

void ClientMemory::settle_hosted_overdraft() {
  if (hosted_overdrawn_ != nullptr && hosted_overdrawn_->has_room(0)) {
    hosted_overdrawn_ = nullptr;
  }
}

Error ClientMemory::refuse() {
  ++refusals_;
  return {ErrorCode::kOom, "client memory has reached 'maxmemory-clients'; nothing was done"};
}

ClientAccount::~ClientAccount() {
  CHECK(bytes_ == BytesByKind{}, "an account is closed with bytes that no charge holds");
  --memory_.accounts_;
}

std::size_t ClientAccount::bytes() const {
  return std::accumulate(bytes_.begin(), bytes_.end(), std::size_t{0}) -
         bytes(MemoryKind::kConnections);
}

std::size_t ClientAccount::transient_bytes() const {
  return bytes(MemoryKind::kInput) + bytes(MemoryKind::kRequests) + bytes(MemoryKind::kOutput);
}

bool ClientAccount::fits(std::size_t more) const {
  const auto overdraft =
      memory_.overdrawn_ == this || memory_.hosted_overdrawn_ == this ? transient_bytes() : 0;
  return memory_.counted() + overdraft + more <= memory_.soft_limit();
}

bool ClientAccount::has_hosted_room(std::size_t more) {
  if (has_room(more)) {
    return true;
  }
  memory_.settle_hosted_overdraft();
  if (memory_.hosted_overdrawn_ == nullptr) {
    memory_.hosted_overdrawn_ = this;
  }
  return memory_.hosted_overdrawn_ == this;
}

}  // namespace kvorum::node
