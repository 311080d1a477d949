// The functions, constants and fragments that generated programs are made of.
#pragma once

#include "base/bytes.h"

namespace kvorum::script::fuzz {

// A letter for each argument: any value (v), number (n), string (s), table (t), function (F), word
// (w), pattern (p), replacement (r), JSON (j), MessagePack (m), struct format (f), Lua code (c),
// printf format (%), or the bytes from which the host generates its reply (h).
struct Signature {
  ByteView name;
  ByteView arguments;
};

// clang-format off
inline constexpr Signature kSignatures[] = {
    {"redis.call", "h"}, {"redis.pcall", "h"}, {"redis.call", "vnh"}, {"redis.error_reply", "s"},
    {"redis.status_reply", "s"}, {"redis.sha1hex", "s"}, {"redis.setresp", "n"},
    {"redis.log", "nsv"}, {"redis.acl_check_cmd", "wv"}, {"redis.set_repl", "n"},
    {"redis.replicate_commands", ""}, {"redis.breakpoint", ""}, {"redis.debug", "v"},
    {"redis.register_function", "wF"}, {"redis.register_function", "t"},
    {"cjson.encode", "v"}, {"cjson.encode", "t"}, {"cjson.decode", "j"}, {"cjson.new", ""},
    {"cjson.new().encode", "t"}, {"cjson.new().decode", "j"}, {"cjson.encode_sparse_array", "wnn"},
    {"cjson.encode_max_depth", "n"}, {"cjson.decode_max_depth", "n"},
    {"cjson.encode_number_precision", "n"}, {"cjson.encode_keep_buffer", "w"},
    {"cjson.encode_invalid_numbers", "w"}, {"cjson.decode_invalid_numbers", "w"},
    {"cmsgpack.pack", "vv"}, {"cmsgpack.pack", "t"}, {"cmsgpack.unpack", "m"},
    {"cmsgpack.unpack_one", "mn"}, {"cmsgpack.unpack_limit", "mnn"},
    {"struct.pack", "fnnn"}, {"struct.pack", "fsnv"}, {"struct.unpack", "fs"},
    {"struct.unpack", "fsn"}, {"struct.size", "f"},
    {"bit.band", "nnn"}, {"bit.bor", "nn"}, {"bit.bxor", "nn"}, {"bit.bnot", "n"},
    {"bit.tobit", "n"}, {"bit.tohex", "nn"}, {"bit.lshift", "nn"}, {"bit.rshift", "nn"},
    {"bit.arshift", "nn"}, {"bit.rol", "nn"}, {"bit.ror", "nn"}, {"bit.bswap", "n"},
    {"string.find", "sp"}, {"string.find", "ssnv"}, {"string.match", "spn"},
    {"string.gmatch", "sp"}, {"string.gsub", "spr"}, {"string.gsub", "spFn"},
    {"string.gsub", "spt"}, {"string.rep", "sn"}, {"string.format", "%vv"}, {"string.byte", "snn"},
    {"string.char", "nn"}, {"string.sub", "snn"}, {"string.lower", "s"}, {"string.upper", "s"},
    {"string.reverse", "s"}, {"string.dump", "F"},
    {"table.concat", "tsnn"}, {"table.concat", "t"}, {"table.insert", "tnv"},
    {"table.insert", "tv"}, {"table.remove", "tn"}, {"table.sort", "t"}, {"table.sort", "tF"},
    {"table.maxn", "t"}, {"table.foreach", "tF"}, {"table.foreachi", "tF"},
    {"tostring", "v"}, {"tonumber", "s"}, {"tonumber", "sn"}, {"unpack", "t"}, {"unpack", "tnn"},
    {"select", "nvv"}, {"next", "tv"}, {"rawset", "tvv"}, {"setmetatable", "tt"},
    {"getmetatable", "v"}, {"error", "vn"}, {"assert", "vv"}, {"pcall", "Fv"}, {"xpcall", "FF"},
    {"loadstring", "c"}, {"loadstring", "cs"}, {"load", "F"}, {"collectgarbage", "w"},
    {"gcinfo", ""}, {"math.random", ""}, {"math.random", "n"}, {"math.random", "nn"},
    {"math.randomseed", "n"}, {"coroutine.create", "F"}, {"coroutine.wrap", "F"},
    {"coroutine.resume", "vv"}, {"coroutine.yield", "v"}, {"coroutine.status", "v"},
};

inline constexpr ByteView kNumbers[] = {
    "1", "0", "2", "3", "-1", "4", "8", "14", "31", "32", "255", "256", "-33", "-129", "65536",
    "-32769", "0.5", "-1.5", "1e-7", "1e15", "1e21", "1e308", "5e-324", "123456.789012345", "7990",
    "8001", "2^31-1", "2^31", "-2^31", "-2^31-1", "2^32", "2^53", "2^62", "2^63", "-2^63", "2^64",
    "1/0", "-1/0", "0/0",
};

// Around the limits on captures, nesting, C calls and stack slots.
inline constexpr int kCounts[] = {
    2, 1, 3, 0, 5, 16, 17, 19, 20, 33, 40, 99, 198, 199, 200, 201, 300, 999, 1001, 2660, 4000, 7985,
    7995, 8001,
};

inline constexpr ByteView kWords[] = {
    "map", "set", "verbatim_string", "string", "format", "err", "ok", "double", "big_number",
    "source", "line", "__mode", "kv", "v", "__index", "__newindex", "__tostring", "__call", "__lt",
    "__concat", "__metatable", "function_name", "callback", "flags", "description", "no-writes",
    "on", "off", "null", "collect", "step", "count", "setpause", "tostring", "f", "",
};

inline constexpr ByteView kConstants[] = {
    "nil", "true", "false", "...", "cjson.null", "_G", "string", "KEYS", "ARGV", "getmetatable('')",
};

inline constexpr ByteView kTextParts[] = {
    "a", "b", "ab", " ", "1", "0x", "e9", "-", "(", ")", "\r\n", {"\0", 1}, "\xff", "ERR ", "\"",
};
inline constexpr ByteView kPatternParts[] = {
    "a", ".", "(", ")", "()", "(.)", "(a*)", "*", "+", "-", "?", "a?", "^", "$", "%", "%a", "%d",
    "%S", "%w", "%x", "%p", "%c", "%l", "%u", "%z", "%b()", "%b", "%f[%w]", "%f", "%1", "%2", "[",
    "]", "[^", "[a-c]", "[%]%d]",
};
inline constexpr ByteView kReplacementParts[] = {"x", "%0", "%1", "%2", "%9", "%%", "%"};
inline constexpr ByteView kJsonParts[] = {
    // tidy: allow handwritten-json, because these are inputs for a parser
    "1", "[", "]", "{", "}", "{\"a\":", "[1,", ",", ":", "\"", "\"a\"", "\\", "\\n", "\\u", "00e9",
    "\\ud83d", "\\ude00", "true", "false", "null", "-", "0", "1e999", ".5", "0x1", "nan", "inf",
    " ",
};
inline constexpr ByteView kMsgpackParts[] = {
    "\x01", "\x91", "\x92", "\x81", "\x81\x01", "\x90", "\xa1", "\xc0", "\xc3", "\xca", "\xcb",
    "\xcc", "\xcf", "\xd0", "\xd1", "\xd2", "\xd3", "\xd9", "\xdb", "\xdc", "\xdd", "\xde", "\xdf",
    "\xff\xff\xff\xff", {"\0", 1},
};
inline constexpr ByteView kStructParts[] = {
    "b", "B", "h", "H", "l", "L", "T", "i", "I", "f", "d", "x", "s", "c", "c0", "<", ">", "!", " ",
    "0", "2", "8", "32", "2147483648",
};
inline constexpr ByteView kPrintfParts[] = {
    "%s", "%d", "%q", "%c", "%x", "%g", "%99.99f", "%-5s", "%", "%%", ".", "9",
};
inline constexpr ByteView kCodeParts[] = {
    "return ", "1", "(", ")", "{", "}", "function() ", "end ", "local a ", "a", "..", "...", ",",
    "[[", "]]", "[=", "'", "--", "\n", "\033Lua", "do ", "-",
};
inline constexpr ByteView kShebangParts[] = {
    "lua", " ", "\t", "\r", "LUA", " name=", " flags=", "=", ",", "no-writes", "allow-oom", "l",
};
// clang-format on

}  // namespace kvorum::script::fuzz
