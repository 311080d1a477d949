// Detects whether a script has changed a table that later runs would see, such as `string`.
// Comparing the tables' few kilobytes is much faster than building or copying a state.
#pragma once

#include <vector>

#include "script/lib/lua.h"

namespace kvorum::script {

class TableGuard {
 public:
  // Records the tables that scripts can reach, after a full collection.
  void record(lua_State* lua);
  bool is_intact() const;

 private:
  struct Copy {
    const internals::Table* table;
    const internals::Table* metatable;
    Bytes nodes;
  };

  void record_top(lua_State* lua, int anchors);

  std::vector<Copy> copies_;
};

}  // namespace kvorum::script
