#include "net/clients/client_output.h"

#include <algorithm>
#include <utility>

namespace kvorum::net {

std::size_t ClientOutput::Segment::memory_bytes() const {
  return node::block_bytes(2 * sizeof(void*) + sizeof(Segment)) +
         node::string_bytes(own.capacity());
}

void ClientOutput::append(std::shared_ptr<const SharedOutput> message) {
  if (tail_.unsent() > 0) {
    push({tail_.take(), nullptr});
  }
  shared_bytes_ += message->bytes.size();
  push({{}, std::move(message)});
}

void ClientOutput::push(Segment segment) {
  const auto& added = segments_.emplace_back(std::move(segment));
  queued_bytes_ += added.bytes().size();
  segment_memory_bytes_ += added.memory_bytes();
}

void ClientOutput::clear() {
  consume(queued_bytes_);
  tail_.clear();
  tail_.bytes().shrink_to_fit();
}

std::size_t ClientOutput::send_with(Transport& transport, ByteView value, ByteView end) {
  const auto sent =
      segments_.empty() ? transport.send_pieces({tail_.rest(), value, end}).value_or(0) : 0;
  const auto behind_tail = tail_.consume(sent);
  const auto of_value = std::min(behind_tail, value.size());
  value.remove_prefix(of_value);
  if (value.size() > tail_.capacity()) {  // else what follows would move it again
    constexpr std::size_t kSparePart = 16;
    bytes().reserve(bytes().size() + value.size() + value.size() / kSparePart);
  }
  bytes().append(value).append(end.substr(behind_tail - of_value));
  return sent;
}

OutBuffer::Sent ClientOutput::send_segments(Transport& transport) {
  std::array<char, kGatherBytes> buffer;
  while (!segments_.empty()) {
    const auto bytes = gather(buffer);
    const auto count = transport.send(bytes);
    if (!count) {
      return OutBuffer::Sent::kBroken;
    }
    consume(*count);
    if (*count < bytes.size()) {
      return OutBuffer::Sent::kSome;
    }
  }
  return tail_.send(transport);
}

ByteView ClientOutput::gather(std::array<char, kGatherBytes>& buffer) const {
  const auto first = segments_.front().bytes().substr(sent_bytes_);
  if (segments_.size() == 1 || first.size() >= buffer.size()) {
    return first;
  }
  auto size = first.copy(buffer.data(), buffer.size());
  for (auto next = std::next(segments_.begin()); next != segments_.end() && size < buffer.size();
       ++next) {
    size += next->bytes().copy(buffer.data() + size, buffer.size() - size);
  }
  return {buffer.data(), size};
}

void ClientOutput::consume(std::size_t count) {
  queued_bytes_ -= count;
  sent_bytes_ += count;
  while (!segments_.empty() && sent_bytes_ >= segments_.front().bytes().size()) {
    const auto& first = segments_.front();
    sent_bytes_ -= first.bytes().size();
    shared_bytes_ -= first.shared != nullptr ? first.bytes().size() : 0;
    segment_memory_bytes_ -= first.memory_bytes();
    segments_.pop_front();
  }
}

Broadcast::Broadcast(node::ClientMemory& memory, Bytes encoded, std::size_t receivers)
    : memory_(memory),
      encoded_(std::move(encoded)),
      is_array_(encoded_.starts_with('*')),
      is_shared_(receivers > 1 && encoded_.size() >= kMinSharedBytes) {}

void Broadcast::append_to(ClientOutput& output, bool is_resp3) {
  if (is_array_) {
    encoded_[0] = is_resp3 ? '>' : '*';
  }
  if (!is_shared_) {
    output.bytes().append(encoded_);
    return;
  }
  auto& shared = shared_[is_array_ && is_resp3 ? 1 : 0];
  if (shared == nullptr) {
    node::Charge charge(memory_.shared(), node::MemoryKind::kOutput,
                        sizeof(SharedOutput) + node::string_bytes(encoded_.size()));
    shared = std::make_shared<const SharedOutput>(SharedOutput{encoded_, std::move(charge)});
  }
  output.append(shared);
}

}  // namespace kvorum::net
