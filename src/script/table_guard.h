// Detects whether a script has changed a table that later runs would see, such as `string`.
// A table that was written is compared with a copy, which is much faster than building a state.
#pragma once

#include <vector>

#include "script/lib/lua.h"

namespace kvorum::script {

class TableGuard {
 public:
  // Records the tables that scripts can reach, after a full collection.
  void record(lua_State* lua);
  bool is_intact();

 private:
  struct Copy {
    internals::Table* table;
    const internals::Table* metatable;
    Bytes nodes;
  };

  void record_top(lua_State* lua, int anchors);

  std::vector<Copy> copies_;
};

}  // namespace kvorum::script
