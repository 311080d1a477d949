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
  const bool is_first = !receipt_;
  receipt_ = receipt;
  receipt_->suits_mget = receipt.suits_mget && is_first;
  receipt_->replicas = std::min(receipt.replicas, earlier.replicas);
  receipt_->refilling = receipt.refilling || earlier.refilling;
  receipt_->age_ms = std::max(receipt.age_ms, earlier.age_ms);
}

Step RangeExchange::read_values() {
  if (!receipt_ || !receipt_->suits_mget) {
    return read_each_value();
  }
  stage_ = Stage::kAllValues;
  Words command = at_level({"MGET"});
  command.insert(command.end(), keys_.begin(), keys_.end());
  std::vector<Words> commands;
  commands.push_back(std::move(command));
  return commands;
}

// Unlike MGET, it reads collections, siblings, and keys of several partitions.
Step RangeExchange::read_each_value() {
  stage_ = Stage::kEachValue;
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
  auto step = stage_ == Stage::kKeys ? on_range(replies.back().reply) : on_value_replies(replies);
  if (auto* response = std::get_if<HttpResponse>(&step); response != nullptr && receipt_) {
    response->add_field("Kvorum-Receipt", receipt_text(*receipt_, {}));
  }
  return step;
}

Step RangeExchange::on_value_replies(std::vector<ReplyTree::Taken>& replies) {
  if (stage_ == Stage::kAllValues) {
    const auto& values = replies.back().reply.elements;
    // A nil may stand for a key that has become a collection.
    return values.size() != keys_.size() || std::ranges::any_of(values, &wire::Reply::is_nil)
               ? read_each_value()
               : Step(on_values(values));
  }
  std::vector<wire::Reply> values;
  values.reserve(replies.size());
  for (auto& one : replies) {
    values.push_back(std::move(one.reply));
  }
  return on_values(values);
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
