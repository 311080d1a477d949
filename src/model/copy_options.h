// The option DB of COPY.
#pragma once

#include <cstddef>

#include "base/ascii.h"
#include "model/calls.h"

namespace kvorum {

// Removes each DB option for which is_current(database) holds, because it is the default.
template <class IsCurrent>
void drop_current_database(Command& command, IsCurrent is_current) {
  if (command.op != Op::kCall || command.number != static_cast<std::int64_t>(Call::copy)) {
    return;
  }
  auto& args = command.args;
  std::size_t kept = 2;
  for (std::size_t i = kept; i < args.size(); ++i) {
    if (i + 1 < args.size() && same_word(args[i], "DB") && is_current(args[i + 1])) {
      ++i;
    } else {
      args[kept++] = args[i];
    }
  }
  args.resize(kept);
}

}  // namespace kvorum
