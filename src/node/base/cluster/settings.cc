#include "node/base/cluster/settings.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/ascii.h"
#include "base/codec.h"
#include "base/units.h"
#include "model/cluster/meta.h"

namespace kvorum::node {
namespace {

// Names that this program does not know are preserved.
struct StoredSettings {
  explicit StoredSettings(const kv::Machine& group0)
      : raw(group0.get(kSettingsRowKey).value_or("")) {
    Reader reader(raw);
    version = reader.varint();
    while (!reader.rest().empty()) {
      const auto name = reader.bytes();
      values.emplace(name, reader.bytes());
    }
  }

  Bytes raw;
  std::uint64_t version = 0;
  Settings::Values values;
};

class SettingsChange final : public MetadataChange {
 public:
  SettingsChange(const Deps& deps, Settings::Values values, std::function<void()> on_stored)
      : MetadataChange(deps, kSettingsRowKey, {}),
        values_(std::move(values)),
        on_stored_(std::move(on_stored)) {}

  Result<void> start(Session& session, const Command&) override {
    StoredSettings stored(deps_.meta.machine());
    auto merged = values_;
    merged.merge(stored.values);
    const auto next = Settings::encode(stored.version + 1, merged);
    Command command;
    command.op = Op::kCas;
    command.flags = stored.raw.empty() ? kExpectAbsent : 0;
    command.args = {kSettingsRowKey, stored.raw, next};
    propose(session, command, stored.version + 1);
    return {};
  }

  void reply(Session& session) override {
    deps_.queries.take(session.id);
    on_stored_();
    deps_.sessions.reply(session).status("OK");
  }

 private:
  Settings::Values values_;
  std::function<void()> on_stored_;
};

}  // namespace

Result<std::uint64_t> parse_memory_value(ByteView text) {
  const auto bytes = parse_size(text, {.max = UINT64_MAX, .redis_units = true});
  return bytes ? bytes : fail(ErrorCode::kGeneric, "argument must be a memory value");
}

const Settings::Definition* Settings::find(ByteView name) const {
  const auto found = std::find_if(definitions_.begin(), definitions_.end(),
                                  [name](const auto& one) { return same_word(one.name, name); });
  return found == definitions_.end() ? nullptr : &*found;
}

Bytes Settings::current_value(const Definition& definition) const {
  return definition.current ? definition.current() : Bytes(stored_value(definition));
}

ByteView Settings::stored_value(const Definition& definition) const {
  const auto found = values_.find(definition.name);
  return found == values_.end() ? definition.default_value : found->second;
}

bool Settings::refresh() {
  StoredSettings stored(changes_.meta.machine());
  if (stored.version == version_ && stored.values == values_) {
    return false;
  }
  version_ = stored.version;
  values_ = std::move(stored.values);
  for (const auto& definition : definitions_) {
    if (definition.scope == Scope::kCluster) {
      definition.apply(stored_value(definition));
    }
  }
  return true;
}

Bytes Settings::encode(std::uint64_t version, const Values& values) {
  Bytes out;
  put_varint(out, version);
  for (const auto& [name, value] : values) {
    put_bytes(out, name);
    put_bytes(out, value);
  }
  return out;
}

std::uint64_t Settings::version_in(const kv::Machine& group0) {
  return StoredSettings(group0).version;
}

Result<RequestPtr> Settings::make_change(Values values, std::function<void()> on_stored) const {
  return std::make_unique<SettingsChange>(changes_, std::move(values), std::move(on_stored));
}

}  // namespace kvorum::node
