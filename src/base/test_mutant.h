// In the mutants build, the variable KVORUM_MUTANT enables a mutant for all tests of a program that
// includes this header (tests/mutants.py).
#pragma once

#ifdef KVORUM_MUTANTS

#include <gtest/gtest.h>

#include <cstdlib>

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum {

class MutantEnvironment : public testing::Environment {
 public:
  void SetUp() override {
    if (const char* word = std::getenv("KVORUM_MUTANT")) {
      CHECK(pick_mutant(word), "there is no mutant called {}", word);
    }
  }
};

inline const auto* const kMutantEnvironment =
    testing::AddGlobalTestEnvironment(new MutantEnvironment);

}  // namespace kvorum

#endif
