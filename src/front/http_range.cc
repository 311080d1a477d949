#include "front/http_range.h"

#include <algorithm>
#include <numeric>

namespace kvorum::front {

std::size_t RangeExchange::held() const {
  return std::accumulate(keys_.begin(), keys_.end(), std::size_t{0},
                         [](std::size_t sum, const Bytes& key) { return sum + key.size(); });
}

Words RangeExchange::range_command(Words options) const {
  options.insert(options.begin(), "KV.RANGE");
  auto command = at_level(std::move(options));
  command.insert(command.begin(), "KV.RECEIPT");
  return command;
}

void RangeExchange::take(const Receipt& receipt, const Marks& /*marks*/) {
  const auto earlier = receipt_.value_or(receipt);
  receipt_ = receipt;
  receipt_->replicas = std::min(receipt.replicas, earlier.replicas);
  receipt_->refilling = receipt.refilling || earlier.refilling;
  receipt_->age_ms = std::max(receipt.age_ms, earlier.age_ms);
}

// Not MGET, which cannot read collections, or keys of several partitions.
Step RangeExchange::read_values() {
  reads_values_ = true;
  std::vector<Words> commands;
  commands.reserve(keys_.size());
  for (const auto& key : keys_) {
    commands.push_back(at_level({"KV.GET", key}));
  }
  return commands;
}

Step RangeExchange::answered(std::vector<ReplyTree::Taken> replies) {
  if (const auto* error = first_error(replies)) {
    return error_response(*error);
  }
  auto step = reads_values_ ? Step(on_values(replies)) : on_range(replies.back().reply);
  if (auto* response = std::get_if<HttpResponse>(&step); response != nullptr && receipt_) {
    response->add_field("Kvorum-Receipt", receipt_text(*receipt_, {}));
  }
  return step;
}

Step RangeExchange::on_range(wire::Reply& with_receipt) {
  if (with_receipt.elements.empty() || with_receipt.elements.front().elements.size() != 2) {
    return error_response(500, "ERR", "the node returned an invalid KV.RANGE reply");
  }
  auto& page = with_receipt.elements.front().elements;
  for (auto& key : page[1].elements) {
    keys_.push_back(std::move(key.text));
  }
  return on_page(page[0].is_nil() ? std::nullopt : std::optional(std::move(page[0].text)));
}

}  // namespace kvorum::front
