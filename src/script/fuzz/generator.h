// Generates Lua programs that compile, and that call the libraries with arguments of the right form
// most of the time: patterns, JSON, MessagePack, struct formats and the special tables of replies.
#pragma once

#include "script/fuzz/choices.h"

namespace kvorum::script::fuzz {

// The body of a function.
Bytes generate_program(Choices& choices);
// A library that registers such a function as `f`, and perhaps others.
Bytes generate_library(Choices& choices);
// A first line that starts with `#!`, and is often invalid.
Bytes generate_shebang(Choices& choices);

}  // namespace kvorum::script::fuzz
