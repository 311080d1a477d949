#include "kv/commands/script_catalog.h"

#include <map>
#include <utility>
#include <vector>

#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/commands/scripts.h"
#include "kv/legacy/rules.h"
#include "model/calls.h"
#include "model/keyspaces/limit_advice.h"

namespace kvorum::kv {
namespace {

constexpr std::uint8_t kCheckedLibraryFormat = 1;  // a plain text begins with '#'

std::size_t max_libraries(const Command& command) {
  return legacy::has_fixed_code_limits(command) ? Scripts::kMostLibraries : SIZE_MAX;
}

// Whether the command may make the loaded code take that many bytes. Shrinking it always works.
Result<void> check_loaded_bytes(const Command& command, const Scripts& scripts, std::size_t bytes) {
  if (legacy::has_fixed_code_limits(command) || bytes <= scripts.loaded_bytes() ||
      std::cmp_less_equal(bytes, command.number2)) {
    return {};
  }
  return std::unexpected(too_much_code(static_cast<std::size_t>(command.number2)));
}

void catalog_script(const Command& command, const WriteStep& step) {
  auto& scripts = step.scripts;
  const Bytes id(command.args[0]);
  const auto text = command.args[1];
  if (legacy::has_fixed_code_limits(command)) {
    if (scripts.find(id) == nullptr) {
      scripts.keep(id, text, step.version);
      scripts.next_revision();
    }
  } else if (!scripts.is_pinned(id)) {
    const auto bytes = scripts.loaded_bytes() + Scripts::loaded_size(text);
    if (const auto fits = check_loaded_bytes(command, scripts, bytes); !fits) {
      return step.reply.error(fits.error());
    }
    scripts.pin(id, text, step.version);
    scripts.next_revision();
  }
  step.reply.bulk(id);
}

// 0 if there is no such library.
std::size_t size_of_library(const Scripts& scripts, ByteView name) {
  const auto found = scripts.libraries().find(name);
  return found == scripts.libraries().end()
             ? 0
             : Scripts::loaded_size(*found->second.text, found->second.content);
}

Result<Bytes> add_to_catalog(const Command& command, Scripts& scripts) {
  auto library = CheckedLibrary::decode(command.args[0]);
  if (!library) {
    return fail(ErrorCode::kGeneric, "malformed command");
  }
  const auto bytes = scripts.loaded_bytes() - size_of_library(scripts, library->content.name) +
                     Scripts::loaded_size(library->text, library->content);
  if (const auto fits = check_loaded_bytes(command, scripts, bytes); !fits) {
    return std::unexpected(fits.error());
  }
  return scripts.add_library(std::move(*library), command.has(kIfPresent), max_libraries(command));
}

void catalog_library(const Command& command, const WriteStep& step) {
  const auto name = add_to_catalog(command, step.scripts);
  if (!name) {
    return step.reply.error(name.error());
  }
  auto& state = step.scripts.next_revision();
  if (command.args.size() > 1) {
    state.retired.emplace(command.args[1]);
  }
  step.reply.bulk(*name);
}

void remove_from_catalog(const Command& command, const WriteStep& step) {
  auto& scripts = step.scripts;
  const auto removal = static_cast<Removal>(command.number);
  const auto old = std::span(command.args.data(), command.args.size()).subspan(1);
  if (removal == Removal::kLibrary && !scripts.drop_library(command.args[0]) &&
      (old.empty() || scripts.catalog_state().retired.contains(Bytes(old[0])))) {
    return step.reply.error({ErrorCode::kGeneric, "Library not found"});
  }
  auto& state = scripts.next_revision();
  for (const auto name : old) {
    state.retired.emplace(name);
  }
  if (removal == Removal::kLibraries) {
    scripts.drop_libraries();
  } else if (removal == Removal::kScripts) {
    scripts.forget_texts();
    state.flushed_at = state.revision;
    state.flushed_below = command.number2;
  }
  step.reply.status("OK");
}

// Whether the libraries can all be added.
Result<void> check_restore(const Command& command, const std::vector<CheckedLibrary>& added,
                           const Scripts& scripts) {
  const auto policy = static_cast<RestorePolicy>(command.number);
  const bool flushes = policy == RestorePolicy::kFlush;
  auto bytes = scripts.loaded_bytes() - (flushes ? scripts.library_bytes() : 0);
  std::map<ByteView, const script::Library*> result;
  for (const auto& library : added) {
    const auto& name = library.content.name;
    if (!result.emplace(name, &library.content).second ||
        (policy == RestorePolicy::kAppend && scripts.libraries().contains(name))) {
      return fail(ErrorCode::kGeneric, "Library {} already exists", name);
    }
    bytes += Scripts::loaded_size(library.text, library.content);
    bytes -= flushes ? 0 : size_of_library(scripts, name);
  }
  for (const auto& [name, library] : scripts.libraries()) {
    if (!flushes) {
      result.emplace(name, &library.content);
    }
  }
  if (result.size() > max_libraries(command)) {
    return fail(ErrorCode::kGeneric, "at most {} libraries fit", Scripts::kMostLibraries);
  }
  std::set<ByteView> functions;
  for (const auto& [name, library] : result) {
    for (const auto& function : library->functions) {
      if (!functions.insert(function.name).second) {
        return fail(ErrorCode::kGeneric, "Function {} already exists", function.name);
      }
    }
  }
  return check_loaded_bytes(command, scripts, bytes);
}

void restore_libraries(const Command& command, const WriteStep& step) {
  auto& scripts = step.scripts;
  const auto policy = static_cast<RestorePolicy>(command.number);
  std::vector<CheckedLibrary> added;
  for (std::size_t i = 1; i < command.args.size(); ++i) {
    auto library = CheckedLibrary::decode(command.args[i]);
    if (!library) {
      return step.reply.error({ErrorCode::kGeneric, "malformed command"});
    }
    added.push_back(std::move(*library));
  }
  if (const auto fits = check_restore(command, added, scripts); !fits) {
    return step.reply.error(fits.error());
  }
  if (policy == RestorePolicy::kFlush) {
    scripts.drop_libraries();
  }
  for (const auto& library : added) {  // first, because a function may change its library
    scripts.drop_library(library.content.name);
  }
  for (auto& library : added) {
    const auto name = scripts.add_library(std::move(library), false, max_libraries(command));
    CHECK(name.has_value(), "check_restore() has accepted it");
  }
  auto& state = scripts.next_revision();
  for (Reader old(command.args[0]); !old.rest().empty();) {
    state.retired.emplace(old.bytes());
  }
  step.reply.status("OK");
}

}  // namespace

Error too_much_code(std::size_t limit) {
  return {ErrorCode::kOom,
          fmt::format("loaded scripts and libraries would take more than {} bytes; remove some "
                      "with SCRIPT FLUSH or FUNCTION DELETE{}",
                      limit, raise_advice("script_memory_bytes (at most command_memory_bytes)"))};
}

Bytes CatalogState::encode() const {
  Bytes out;
  for (const auto number : {revision, flushed_at, flushed_below}) {
    put_fixed(out, number);
  }
  for (const auto& name : retired) {
    put_bytes(out, name);
  }
  return out;
}

bool CatalogState::decode(ByteView bytes) {
  Reader reader(bytes);
  for (auto* number : {&revision, &flushed_at, &flushed_below}) {
    *number = reader.fixed<std::int64_t>();
  }
  while (reader.ok() && !reader.done()) {
    retired.emplace(reader.bytes());
  }
  return reader.done();
}

Bytes CheckedLibrary::encode() const {
  Bytes out;
  put_fixed(out, kCheckedLibraryFormat);
  put_bytes(out, id);
  put_bytes(out, text);
  put_bytes(out, content.name);
  for (const auto& function : content.functions) {
    put_bytes(out, function.name);
    put_bytes(out, function.description);
    put_varint(out, function.flags.size());
    for (const auto& flag : function.flags) {
      put_bytes(out, flag);
    }
  }
  return out;
}

std::optional<CheckedLibrary> CheckedLibrary::decode(ByteView bytes) {
  Reader reader(bytes);
  if (reader.fixed<std::uint8_t>() != kCheckedLibraryFormat) {
    return std::nullopt;
  }
  CheckedLibrary library;
  library.id = reader.bytes();
  library.text = reader.bytes();
  library.content.name = reader.bytes();
  while (reader.ok() && !reader.done()) {
    auto& function = library.content.functions.emplace_back();
    function.name = reader.bytes();
    function.description = reader.bytes();
    for (auto flags = reader.varint(); flags > 0 && reader.ok(); --flags) {
      function.flags.emplace_back(reader.bytes());
    }
  }
  return reader.done() ? std::optional(std::move(library)) : std::nullopt;
}

void change_catalog(const Command& command, const WriteStep& step) {
  switch (command.op) {
    case Op::kCatalogScript:
      return catalog_script(command, step);
    case Op::kCatalogLibrary:
      return catalog_library(command, step);
    case Op::kCatalogRemove:
      return remove_from_catalog(command, step);
    case Op::kCatalogRestore:
      return restore_libraries(command, step);
    default:
      step.scripts.fence(command.number, command.number2);
      step.reply.status("OK");
  }
}

bool uses_catalog(const Command& command) {
  return any_command(command, [](const Command& one) {
    const auto call = static_cast<Call>(one.number);
    return !legacy::ignores_script_catalog(one) &&
           (one.op == Op::kKnowsScripts || one.op == Op::kLibraries ||
            (is_script(one) && call != Call::eval && call != Call::eval_ro));
  });
}

}  // namespace kvorum::kv
