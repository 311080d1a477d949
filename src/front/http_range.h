// What HTTP listings share: pages of KV.RANGE, and then the values of their keys.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "front/http_exchange.h"

namespace kvorum::front {

class RangeExchange : public Exchange {
 public:
  bool one_step() const final { return false; }
  bool batches_reads() const final { return true; }
  std::size_t held() const final;
  Step answered(std::vector<ReplyTree::Taken> replies) override;
  void take(const Receipt& receipt, const Marks& marks) final;

 protected:
  explicit RangeExchange(Ask ask) : Exchange(std::move(ask)) {}

  Words range_command(Words options) const;
  Step read_values();

  // The page's keys have been appended to keys_. The last page has no cursor.
  virtual Step on_page(std::optional<Bytes> cursor) = 0;
  // One reply for each of keys_.
  virtual HttpResponse on_values(const std::vector<wire::Reply>& values) const = 0;

  std::vector<Bytes> keys_;

 private:
  enum class Stage : std::uint8_t { kKeys, kAllValues, kEachValue };

  Step on_range(wire::Reply& with_receipt);
  Step read_each_value();
  Step on_value_replies(std::vector<ReplyTree::Taken>& replies);

  std::optional<Receipt> receipt_;  // of the last page, with the weakest results of all
  Stage stage_ = Stage::kKeys;
};

}  // namespace kvorum::front
