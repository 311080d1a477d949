// The texts that EVALSHA and FCALL name. They follow the encoded command on its way to the replica
// that runs it, because that replica may not have them.
#pragma once

#include <optional>

#include "base/bytes.h"
#include "base/codec.h"
#include "model/calls.h"

namespace kvorum::node {

struct ScriptSource {
  ByteView name;  // the command's first argument
  ByteView id;
  ByteView text;
  ByteView function = {};  // empty for a script
  bool may_write = true;
};

inline bool calls_function(const Command& script) {
  const auto call = static_cast<Call>(script.number);
  return call == Call::fcall || call == Call::fcall_ro;
}

inline bool has_script_text(const Command& script) {
  const auto call = static_cast<Call>(script.number);
  return call == Call::eval || call == Call::eval_ro;
}

inline void encode(const ScriptSource& source, Bytes& out) {
  for (const auto field : {source.name, source.id, source.text, source.function}) {
    put_bytes(out, field);
  }
  put_fixed(out, static_cast<std::uint8_t>(source.may_write));
}

// The one that the command names, among encoded ones.
inline std::optional<ScriptSource> find_source(ByteView sources, const Command& script) {
  for (Reader reader(sources); reader.ok() && !reader.rest().empty();) {
    const ScriptSource source{reader.bytes(), reader.bytes(), reader.bytes(), reader.bytes(),
                              reader.fixed<std::uint8_t>() != 0};
    if (reader.ok() && source.name == script.args[0] &&
        source.function.empty() != calls_function(script)) {
      return source;
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::node
