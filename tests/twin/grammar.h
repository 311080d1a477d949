// A generator for each command, written as a template of its arguments.
//
//   WORD, 12   literal          name      a rule of grammar.cc or a value of arguments.cc
//   [ a | b ]  one or none      ( a | b ) exactly one
//   { a }      one to three     < a >     usually a few, sometimes hundreds
#pragma once

#include <map>
#include <vector>

#include "twin/arguments.h"

namespace kvorum::twin {

// The names among `commands` that have no generator.
std::vector<ByteView> without_generator(const std::vector<ByteView>& commands);

class Grammar {
 public:
  Grammar(Random& random, Arguments& arguments);

  // A random command with its arguments, which are sometimes invalid.
  std::vector<Bytes> command();

 private:
  struct Term {
    ByteView token;
    std::vector<std::vector<Term>> alternatives = {};  // of a bracket
  };
  struct Generator {
    ByteView command;
    Term arguments;
  };

  static Term read_bracket(ByteView bracket, ByteView& rest);
  void expand(const Term& term, std::vector<Bytes>& out);
  std::size_t repetitions(char bracket);

  Random& random_;
  Arguments& arguments_;
  bool in_script_ = false;
  std::map<ByteView, Term> rules_;
  std::vector<Generator> generators_;
  std::vector<std::size_t> weighted_;  // indexes of generators, repeated by weight
};

}  // namespace kvorum::twin
