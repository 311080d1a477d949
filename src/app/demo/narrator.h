// Prints the numbered steps of a demonstration.
#pragma once

#include <string_view>

namespace kvorum::app {

class Narrator {
 public:
  // A paragraph after an empty line.
  static void say(std::string_view text);
  // Commands and their results, indented below their step.
  static void show(std::string_view lines);
  // An empty text continues the previous step.
  void begin_step(std::string_view text);

 private:
  int steps_ = 0;
};

}  // namespace kvorum::app
