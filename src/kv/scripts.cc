#include "kv/scripts.h"

#include <algorithm>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/commands/execute.h"
#include "kv/glob.h"
#include "script/v5/script.h"

namespace kvorum::kv {

SharedBytes Scripts::find(ByteView id) const {
  const auto found = texts_.find(lower(id));
  return found == texts_.end() ? nullptr : found->second.text;
}

void Scripts::keep(const Bytes& id, ByteView text, Version version) {
  if (text.size() > kLongest) {
    return;
  }
  while (!texts_.empty() && (texts_.size() >= kMostTexts || bytes_ + text.size() > kMostBytes)) {
    const auto oldest = std::min_element(
        texts_.begin(), texts_.end(),
        [](const auto& a, const auto& b) { return a.second.version < b.second.version; });
    bytes_ -= oldest->second.text->size();
    gone_.push_back(kText + oldest->first);
    texts_.erase(oldest);
  }
  bytes_ += text.size();
  texts_[id] = {version, share(Bytes(text))};
}

void Scripts::forget_texts() {
  for (const auto& [id, text] : std::exchange(texts_, {})) {
    gone_.push_back(kText + id);
  }
  bytes_ = 0;
}

const Scripts::Library* Scripts::find_function(ByteView name) const {
  for (const auto& [unused, library] : libraries_) {
    for (const auto& function : library.content.functions) {
      if (function.name == name) {
        return &library;
      }
    }
  }
  return nullptr;
}

Result<Bytes> Scripts::add_library(ByteView text, bool may_replace) {
  if (text.size() > kLongest) {
    return fail(ErrorCode::kTooLong);
  }
  auto id = sha1_hex(text);
  auto content = script::v5::read_library(id, text);
  if (!content) {
    return tl::unexpected(content.error());
  }
  auto name = content->name;
  if (libraries_.contains(name) && !may_replace) {
    return fail(ErrorCode::kGeneric, "Library '{}' already exists", name);
  }
  if (!libraries_.contains(name) && libraries_.size() >= kMostLibraries) {
    return fail(ErrorCode::kGeneric, "there are {} libraries: no more fit", kMostLibraries);
  }
  for (const auto& function : content->functions) {
    if (const auto* in = find_function(function.name); in != nullptr && in->content.name != name) {
      return fail(ErrorCode::kGeneric, "Function {} already exists", function.name);
    }
  }
  libraries_[name] = {std::move(id), share(Bytes(text)), std::move(*content)};
  return name;
}

bool Scripts::drop_library(ByteView name) {
  const auto found = libraries_.find(name);
  if (found == libraries_.end()) {
    return false;
  }
  gone_.push_back(kLibrary + found->first);
  libraries_.erase(found);
  return true;
}

void Scripts::drop_libraries() {
  while (!libraries_.empty()) {
    drop_library(Bytes(libraries_.begin()->first));
  }
}

std::int64_t Scripts::next_moment(WallMs log_time) {
  moment_ = std::max(1000 * log_time.value(), moment_ + 1);
  moment_dirty_ = true;
  return moment_;
}

bool Scripts::has(ByteView row_key) {
  return row_key.starts_with(kText) || row_key.starts_with(kLibrary) || row_key == kMoment;
}

bool Scripts::load(ByteView row_key, ByteView value) {
  Reader reader(value);
  if (row_key == kMoment) {
    moment_ = reader.fixed<std::int64_t>();
    return reader.done();
  }
  const Bytes name(row_key.substr(1));
  if (row_key == kLibrary) {
    // Version 0.2.0 accepted a cached script as a library, without a name or any function.
    gone_.emplace_back(row_key);
    return true;
  }
  if (row_key.starts_with(kLibrary)) {
    libraries_.erase(name);
    const auto added = add_library(value, false);
    if (added) {
      libraries_[name].dirty = false;
    }
    return added && *added == name;
  }
  const Version version{reader.fixed<std::uint64_t>()};
  const auto text = reader.rest();
  bytes_ += text.size();
  texts_[name] = {version, share(Bytes(text)), false};
  return reader.ok();
}

void Scripts::all_dirty() {
  gone_.clear();
  moment_dirty_ = true;
  for (auto& [id, text] : texts_) {
    text.dirty = true;
  }
  for (auto& [name, library] : libraries_) {
    library.dirty = true;
  }
}

void load_library(const Command& command, const WriteStep& step) {
  const auto name = step.scripts.add_library(command.args[0], command.has(kIfPresent));
  name ? step.reply.bulk(*name) : step.reply.error(name.error());
}

void drop_libraries(const Command& command, const WriteStep& step) {
  if (command.args.empty()) {
    step.scripts.drop_libraries();
  } else if (!step.scripts.drop_library(command.args[0])) {
    return step.reply.error({ErrorCode::kGeneric, "Library not found"});
  }
  step.reply.status("OK");
}

void list_libraries(const Command& command, const ReadStep& step) {
  const Glob glob(command.args.empty() ? ByteView("*") : command.args[0]);
  std::vector<const Scripts::Library*> shown;
  for (const auto& [name, library] : step.scripts.libraries()) {
    if (glob.matches(name)) {
      shown.push_back(&library);
    }
  }
  auto& reply = step.reply;
  reply.array(shown.size());
  for (const auto* library : shown) {
    const bool with_text = command.has(kIfPresent);
    reply.map(with_text ? 4 : 3);
    reply.bulk("library_name");
    reply.bulk(library->content.name);
    reply.bulk("engine");
    reply.bulk("LUA");
    reply.bulk("functions");
    reply.array(library->content.functions.size());
    for (const auto& function : library->content.functions) {
      reply.map(3);
      reply.bulk("name");
      reply.bulk(function.name);
      reply.bulk("description");
      function.description.empty() ? reply.nil() : reply.bulk(function.description);
      reply.bulk("flags");
      reply.set(function.flags.size());
      for (const auto& flag : function.flags) {
        reply.bulk(flag);
      }
    }
    if (with_text) {
      reply.bulk("library_code");
      reply.bulk(*library->text);
    }
  }
}

}  // namespace kvorum::kv
