// The transactions and cycles of an anomaly, for the reports. Private to report*.cc.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check {

// "client 3 [10 ms, 12 ms] failed   line 7"
std::string transaction_heading(const History& history,
                                const std::vector<std::uint32_t>& operations);
// "get x = 1; put y = 2". In a long transaction, the `marked` operations look like ">>put y = 2<<",
// and the others may be abbreviated.
std::string transaction_body(const History& history, const std::vector<std::uint32_t>& operations,
                             const std::vector<std::uint32_t>& marked);
// "T1 -rw-> T2 -wr-> T1"
std::string cycle_outline(const std::vector<Dependency>& cycle);

// Appends the JSON object of the anomaly. Operations are given by their indices in the history.
void append_anomaly_json(const History& history, const Anomaly& anomaly, std::string& out);

}  // namespace kvorum::check
