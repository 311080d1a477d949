// Each round reads the client's own balance, debits at most that amount, credits another account,
// and moves to the next node. Only its owner debits an account, so only a stale read of the balance
// can overdraw it.
#include <fmt/format.h>

#include "base/parse.h"
#include "lab/applications/application.h"

namespace kvorum::lab {
namespace {

constexpr std::int64_t kOpeningBalance = 100;
constexpr int kMaxCreditAttempts = 5;

std::int64_t balance_in(const HistoryRecord& reply) {
  return parse_number<std::int64_t>(reply.value.value_or("")).value_or(0);
}

class BankClient final : public ApplicationClient {
 public:
  using ApplicationClient::ApplicationClient;

 private:
  void begin_round() override {
    get(own_key(), [this](const HistoryRecord& read) {
      const auto available = balance_in(read) - reserved_;
      if (read.ended != Ended::kOk || available <= 0) {
        return move_to_next_node();
      }
      debit(1 + static_cast<std::int64_t>(prng().below(static_cast<std::uint64_t>(available))));
    });
  }

  void debit(std::int64_t amount) {
    increment(own_key(), -amount, [this, amount](const HistoryRecord& reply) {
      reserved_ += reply.ended == Ended::kUnknown ? amount : 0;
      if (reply.ended != Ended::kOk) {
        return move_to_next_node();
      }
      const auto payee = (key_index() + 1 + prng().below(keys().size() - 1)) % keys().size();
      credit(payee, amount, kMaxCreditAttempts);
    });
  }

  // A credit is repeated only if it certainly had no effect.
  void credit(std::size_t payee, std::int64_t amount, int attempts) {
    increment(keys()[payee], amount, [this, payee, amount, attempts](const HistoryRecord& reply) {
      move_to_next_node();
      if (reply.ended == Ended::kFailed && attempts > 1) {
        credit(payee, amount, attempts - 1);
      }
    });
  }

  std::int64_t reserved_ = 0;  // debits with an unknown outcome, which may take effect at any time
};

// The reply to a debit may be one replica's view, which lacks earlier debits. So a debit also
// overdraws if the acknowledged debits exceed all money that can have arrived before its reply.
void count_overdrafts(const std::vector<const HistoryRecord*>& requests,
                      InvariantFinding& overdrafts) {
  std::int64_t highest_balance = kOpeningBalance;
  auto next = requests.begin();
  for (const auto* debit : requests) {
    if (debit->op != HistoryOp::kIncr || debit->by >= 0 || debit->ended != Ended::kOk) {
      continue;
    }
    for (; next != requests.end() && (*next)->start_ns <= debit->end_ns; ++next) {
      const auto& credit = **next;
      if (credit.op == HistoryOp::kIncr && credit.by > 0 && credit.ended != Ended::kFailed) {
        highest_balance += credit.by;
      }
    }
    highest_balance += debit->by;
    ++overdrafts.total;
    if (highest_balance < 0 || balance_in(*debit) < 0) {
      overdrafts.add_cases(1, debit->key,
                           fmt::format("client {} withdrew {} at {}", debit->client, -debit->by,
                                       run_time_text(debit->start_ns)));
    }
  }
}

InvariantResult check_accounts(const RunRecord& record) {
  InvariantFinding overdrafts{"transfers overdrew an account"};
  InvariantFinding overdrawn{"accounts ended below zero"};
  InvariantFinding unbalanced{"accounts ended with a balance that their transfers do not explain"};
  for (const auto& key : record.scenario.load->keys) {
    const auto requests = requests_for(record, key);
    count_overdrafts(requests, overdrafts);
    const auto change = sum_of_increments(requests);
    const auto balance = parse_number<std::int64_t>(final_value(record, key));
    const bool is_explained = balance && *balance >= kOpeningBalance + change.least &&
                              *balance <= kOpeningBalance + change.most;
    const auto outcome = balance ? fmt::format("ended at {}", *balance) : "ended without a balance";
    ++overdrawn.total;
    overdrawn.add_cases(balance.value_or(0) < 0 ? 1 : 0, key, outcome);
    ++unbalanced.total;
    unbalanced.add_cases(
        is_explained ? 0 : 1, key,
        fmt::format("{}, but its transfers leave at least {} and at most {}", outcome,
                    kOpeningBalance + change.least, kOpeningBalance + change.most));
  }
  InvariantResult result;
  result.findings = {overdrafts, overdrawn, unbalanced};
  return result;
}

void add_initial_balance(const std::string& key, std::map<std::string, std::string>& values) {
  values[key] = fmt::to_string(kOpeningBalance);
}

}  // namespace

const Application kBankApplication{
    .name = "bank",
    .invariant = "no account is overdrawn, and every debit and credit is applied exactly once",
    .key_use = KeyUse::kOwned,
    .min_keys = 2,
    .moves = true,
    .add_initial = add_initial_balance,
    .make_client = make_application_client<BankClient>,
    .check = check_accounts,
};

}  // namespace kvorum::lab
