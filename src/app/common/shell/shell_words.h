// The shell's own words (put, insert, ...): what each sends to a node. They are words of the older
// systems that kvorum stands in for.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "app/common/shell/shell_levels.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

namespace kvorum::app {

enum class Word : unsigned char {
  kGet,
  kPut,
  kInsert,
  kUpdate,
  kDelete,
  kShowAll,
  kSearch,
  kWhere,
  kDump,
  kDelay,
  kSend,
  kBcast,
};

struct WordSpec {
  Word word;
  ByteView name;
  ByteView syntax;                  // the arguments, for people
  ByteView summary;                 // one line, for people
  std::size_t least = 0, most = 0;  // arguments
};

std::span<const WordSpec> shell_words();
// In any case; null: no word of the shell's.
const WordSpec* find_word(ByteView name);

struct Plan {
  Word word = Word::kGet;
  Bytes key;                   // of the words that have one
  std::vector<Bytes> command;  // the one request that does it all; kDelay: none
  // Where no request can do it all, as in a leaderless keyspace: what to ask first (how many keys
  // there are), and the command then. Empty: `command` alone does.
  std::vector<Bytes> check;
  std::vector<Bytes> unchecked;
  Duration delay{};  // kDelay
};

// None: not a line of the shell's, but a node's command. Errors are for people: a usage line, or
// what is wrong with a level, followed by `suggest()`.
Result<std::optional<Plan>> plan(std::span<const ByteView> args, Rules rules,
                                 const std::function<std::string()>& suggest);

}  // namespace kvorum::app
