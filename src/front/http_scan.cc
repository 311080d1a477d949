#include "front/http_scan.h"

#include <algorithm>
#include <numeric>

namespace kvorum::front {

ScanExchange::ScanExchange(Ask ask, ByteView prefix)
    : Exchange(std::move(ask)), pattern_(prefix_pattern(prefix)) {}

std::size_t ScanExchange::held() const {
  return std::accumulate(keys_.begin(), keys_.end(), std::size_t{0},
                         [](std::size_t sum, const Bytes& key) { return sum + key.size(); });
}

Step ScanExchange::scan(const Bytes& cursor, std::size_t rows) const {
  auto command =
      at_level({"KV.LISTING", "SCAN", cursor, "MATCH", pattern_, "COUNT", std::to_string(rows)});
  command.insert(command.begin(), "KV.RECEIPT");
  return std::vector<Words>{std::move(command)};
}

void ScanExchange::take(const Receipt& receipt, const Marks&) {
  const auto earlier = receipt_.value_or(receipt);
  receipt_ = receipt;
  receipt_->replicas = std::min(receipt.replicas, earlier.replicas);
  receipt_->refilling = receipt.refilling || earlier.refilling;
  receipt_->age_ms = std::max(receipt.age_ms, earlier.age_ms);
}

// One KV.GET a key: keys of several partitions go into no MGET.
Step ScanExchange::read() {
  reading_ = true;
  std::vector<Words> out;
  for (const auto& key : keys_) {
    out.push_back(at_level({"KV.GET", key}));
  }
  return out;
}

Step ScanExchange::answered(std::vector<ReplyTree::Taken> replies) {
  for (const auto& one : replies) {
    if (one.error) {
      return error_response(*one.error);
    }
  }
  auto step = next_step(replies);
  if (auto* response = std::get_if<HttpResponse>(&step); response != nullptr && receipt_) {
    response->add_field("Kvorum-Receipt", receipt_text(*receipt_, {}));
  }
  return step;
}

Step ScanExchange::next_step(std::vector<ReplyTree::Taken>& replies) {
  if (reading_) {
    return told(replies);
  }
  auto& with_receipt = replies.front().reply.elements;
  if (with_receipt.empty() || with_receipt.front().elements.size() != 2) {
    return error_response(500, "ERR", "the node returned an invalid SCAN reply");
  }
  auto& elements = with_receipt.front().elements;
  return scanned(std::move(elements[0].text), std::move(elements[1].elements));
}

Bytes prefix_pattern(ByteView prefix) {
  Bytes out;
  for (const char c : prefix) {
    if (ByteView("*?[]^-\\").find(c) != ByteView::npos) {
      out += '\\';
    }
    out += c;
  }
  return out + '*';
}

}  // namespace kvorum::front
