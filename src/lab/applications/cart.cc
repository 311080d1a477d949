// Each round reads a shopping cart, writes it back with one more item, and moves to the next node,
// as requests do behind a load balancer. A cart is its items, separated by spaces, the newest last.
// With conflict=merge, a cart is a set, and the item is added with SADD.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "lab/applications/application.h"
#include "lab/scenario/scenario_words.h"

namespace kvorum::lab {
namespace {

// Siblings are merged into their union.
std::set<std::string> cart_items(std::string cart) {
  std::ranges::replace(cart, ',', ' ');  // of a set
  const auto words = split_words(cart);
  std::set<std::string> items(words.begin(), words.end());
  items.erase("|");
  return items;
}

std::string added_item(const HistoryRecord& write) {
  const auto item = write.value->substr(write.value->rfind(' ') + 1);
  return item.substr(0, item.find(','));
}

class CartClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    if (conflict() == Conflict::kMerge) {
      get_members(own_key());
      add_member(own_key(), round_id());
      return move_to_next_node();
    }
    get(own_key(), [this](const HistoryRecord& read) {
      if (read.ended == Ended::kOk) {
        const auto items = cart_items(read.value.value_or(""));
        put(own_key(),
            fmt::format("{}{}{}", fmt::join(items, " "), items.empty() ? "" : " ", round_id()));
      }
      move_to_next_node();
    });
  }
};

// At every level, a write with an unknown outcome may take effect after a later write, and so
// remove its item.
bool may_have_overwritten(const HistoryRecord& unknown, const HistoryRecord& write) {
  return unknown.op == HistoryOp::kPut && unknown.start_ns < write.end_ns &&
         !cart_items(*write.value).contains(added_item(unknown)) &&
         !cart_items(*unknown.value).contains(added_item(write));
}

InvariantResult check_carts(const RunRecord& record) {
  InvariantResult result;
  InvariantFinding vanished{"items vanished from carts"};
  for (const auto& key : record.scenario.load->keys) {
    const auto items = cart_items(final_value(record, key));
    std::vector<const HistoryRecord*> missing;
    std::vector<const HistoryRecord*> unknown_but_applied;
    for (const auto* write : requests_for(record, key)) {
      if (write->op == HistoryOp::kGet) {
        continue;
      }
      const bool is_present = items.contains(added_item(*write));
      vanished.total += write->ended == Ended::kOk ? 1 : 0;
      if (write->ended == Ended::kOk && !is_present) {
        missing.push_back(write);
      } else if (write->ended == Ended::kUnknown && is_present) {
        unknown_but_applied.push_back(write);
      }
    }
    std::vector<std::string> lost;
    for (const auto* write : missing) {
      const bool is_explained = std::ranges::any_of(unknown_but_applied, [&](const auto* other) {
        return may_have_overwritten(*other, *write);
      });
      if (is_explained) {
        ++result.uncertain;
      } else {
        lost.push_back(added_item(*write));
      }
    }
    vanished.add_cases(lost.size(), key, fmt::format("lost the items {}", fmt::join(lost, ", ")));
  }
  result.findings = {vanished};
  return result;
}

}  // namespace

const Application kCartApplication{
    .name = "cart",
    .invariant = "an item that was added to a cart stays in it",
    .key_use = KeyUse::kPerClient,
    .max_rounds = 1000,  // the history holds each cart once per request
    .moves = true,
    .merge_model = check::ModelKind::kSet,
    .make_client = make_application_client<CartClient>,
    .check = check_carts,
};

}  // namespace kvorum::lab
