// Transactions: operations of several keys that take effect at one moment.
#pragma once

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check {

// Whether the keys that transactions join are linearizable together; others are not looked at. Each
// key alone must be known to be.
Verdict judge_transactions(const History& history, const Budget& budget);

}  // namespace kvorum::check
