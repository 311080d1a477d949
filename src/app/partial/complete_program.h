// Turns the partial program of `./dev up` into the complete one.
#pragma once

namespace kvorum::app {

// Builds the complete program in place of this one, and runs it with the same arguments. The caller
// must not have changed anything yet. If that is impossible, the process exits with kBadInput.
// `feature` is what the user asked for, such as "kvorum sim".
[[noreturn]] void restart_as_complete_program(const char* feature);

}  // namespace kvorum::app
