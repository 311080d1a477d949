// Jepsen's histories: pairs of events, an invocation and its completion, told by their process.
// Private to load*.cc.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "check/input/form.h"

namespace kvorum::check {

class JepsenEvents {
 public:
  JepsenEvents(const Source& source, const std::string& prefix, History& history)
      : source_(source),
        prefix_(prefix),
        history_(history),
        workload_(source.workload),
        begin_(history.operations.size()) {}

  // {:process 3, :type :invoke, :f :read, :value nil, :time 17}
  Result<void> add_map(const Form& event);
  // [3 :invoke :read nil]
  Result<void> add_list(const Form& event);
  // What is still open has an unknown outcome. Without times the order of events is the time.
  Result<void> finish();

 private:
  struct Event {
    std::uint32_t line = 0;
    const Form* process = nullptr;
    const Form* type = nullptr;
    const Form* f = nullptr;
    const Form* key = nullptr;  // Porcupine's logs have one beside the value
    const Form* value = nullptr;
    const Form* time = nullptr;
    const Form* final = nullptr;
    bool is_map = false;

    const Form& value_or_nil() const;
  };
  // How an operation's value is written.
  enum class Shape : std::uint8_t { kPlain, kTuple, kTransaction, kWorkload };
  struct Open {
    std::size_t operation = 0;
    std::size_t count = 0;  // of operations, from that one on
    Shape shape = Shape::kPlain;
  };
  struct Times {
    std::int64_t start_at = 0;  // counting events
    std::int64_t end_at = kNever;
    std::uint32_t end_line = 0;
  };
  struct Moment {
    std::int64_t time = 0;
    std::int64_t event = 0;
  };
  struct PairAdd {
    std::size_t operation = 0;
    Text key = kAbsent;
    Text element = kAbsent;
  };

  Result<void> add(const Event& event);
  Result<std::uint32_t> client_of(const Event& event);
  // In a history of completions alone, an operation began after its process's previous one ended.
  Result<void> invoke_implicitly(const Event& event, std::uint32_t client, std::int64_t time);
  // An operation that was invoked after another one's completion begins later than that one ends.
  void break_ties();
  Result<void> invoke(const Event& event, std::uint32_t client, Moment start);
  Result<void> complete(const Event& event, std::uint32_t client, std::int64_t time);
  Result<void> read_call(const Event& event, Open& open, Operation& out);
  // These add one operation per step of the transaction, and fill in the results of its reads.
  Result<void> read_transaction(const Event& event, Operation part);
  Result<void> read_transaction_results(const Event& event, const Open& open);
  Result<void> read_step(const Form& step, Operation& out);
  // A value in a transaction, where the empty list and nil are both absent.
  Result<void> read_step_value(const Form& form, Text& out);
  Result<void> read_result(const Event& event, const Open& open, Operation& out);
  Result<void> read_text(const Form& form, Text& out);
  // A list as its elements' texts in a row, so that to append to it is to append to the text.
  Result<std::string> list_text(const Form& list);
  Result<std::string> element_text(const Form& form);

  // jepsen_workloads.cc
  Result<void> read_workload_call(const Event& event, Open& open, Operation call);
  Result<std::int64_t> read_amount(const Form* amount, std::uint32_t line) const;
  Result<void> read_transfer(const Event& event, Operation call);
  Result<void> read_workload_result(const Event& event, std::size_t read);
  Result<void> read_balances(const Event& event, std::size_t read);
  void separate_sets();

  const Source& source_;
  const std::string& prefix_;
  History& history_;
  WorkloadKind workload_;
  std::size_t begin_;  // first operation of this file
  std::vector<Times> times_;
  std::unordered_map<std::uint32_t, Open> open_;  // by client
  // Of a history without invocations: each client's last completion, and the first one of all.
  std::unordered_map<std::uint32_t, Moment> completed_;
  std::optional<Error> uninvoked_;  // the error if an invocation follows after all
  std::int64_t first_time_ = 0;
  bool invoked_ = false;
  std::optional<bool> has_processes_;
  std::vector<PairAdd> pair_adds_;
  bool independent_sets_ = false;
  std::int64_t events_ = 0;
  std::int64_t transactions_ = 0;
  std::size_t abandoned_ = 0;
  bool timed_ = true;
  bool keys_apart_ = false;  // some events had a :key
  bool read_nil_ = false;
};

}  // namespace kvorum::check
