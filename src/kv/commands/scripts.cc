#include "kv/commands/scripts.h"

#include <algorithm>
#include <compare>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/base/glob.h"
#include "kv/commands/execute.h"
#include "kv/legacy/rules.h"
#include "rdb/payload.h"
#include "script/legacy/script.h"

namespace kvorum::kv {

SharedBytes Scripts::find(ByteView id) const {
  auto found = texts_.find(id);
  if (found == texts_.end() && !texts_.empty() &&
      std::ranges::any_of(id, [](char c) { return c != lower(c); })) {
    found = texts_.find(lower(id));
  }
  return found == texts_.end() ? nullptr : found->second.text;
}

void Scripts::keep(const Bytes& id, ByteView text, Version version, std::size_t max_bytes) {
  if (text.size() > max_bytes) {
    return;
  }
  while (cached_texts_ > 0 &&
         (cached_texts_ >= kMostTexts || cached_bytes_ + text.size() > kMostBytes)) {
    const auto oldest = std::min_element(
        texts_.begin(), texts_.end(),
        [](const auto& a, const auto& b) { return a.second.version < b.second.version; });
    gone_.push_back(kText + oldest->first);
    erase_text(oldest->first);
  }
  add_text(id, {version, share(Bytes(text))});
  last_kept_ = version;
}

bool Scripts::needs_use_mark(ByteView id) const {
  const auto found = texts_.find(id);
  return found != texts_.end() && found->second.version <= newest_cached_;
}

void Scripts::mark_used(ByteView id, Version version) {
  if (const auto found = texts_.find(id);
      found != texts_.end() && found->second.version != kPinned) {
    found->second.version = version;
    found->second.dirty = true;
  }
}

void Scripts::pin(const Bytes& id, ByteView text, Version version) {
  add_text(id, {kPinned, share(Bytes(text))});
  last_kept_ = version;
}

bool Scripts::is_pinned(ByteView id) const {
  const auto found = texts_.find(id);
  return found != texts_.end() && found->second.version == kPinned;
}

std::size_t Scripts::loaded_size(ByteView text, const script::Library& content) {
  // Also keeps the number of scripts low enough for digests and checkpoints, which visit all.
  constexpr std::size_t kEntryBytes = 1024;
  constexpr std::size_t kFunctionBytes = 256;
  constexpr std::size_t kFlagBytes = 64;
  auto bytes = kEntryBytes + text.size();
  for (const auto& function : content.functions) {
    bytes += kFunctionBytes + 2 * function.name.size() + function.description.size() +
             kFlagBytes * function.flags.size();
  }
  return bytes;
}

void Scripts::add_text(const Bytes& id, Text text) {
  erase_text(id);
  if (text.version == kPinned) {
    pinned_bytes_ += loaded_size(*text.text);
  } else {
    newest_cached_ = std::max(newest_cached_, text.version);
    ++cached_texts_;
    cached_bytes_ += text.text->size();
  }
  texts_.emplace(id, std::move(text));
}

void Scripts::erase_text(ByteView id) {
  const auto found = texts_.find(id);
  if (found == texts_.end()) {
    return;
  }
  if (const auto& text = found->second; text.version == kPinned) {
    pinned_bytes_ -= loaded_size(*text.text);
  } else {
    --cached_texts_;
    cached_bytes_ -= text.text->size();
  }
  texts_.erase(found);
}

void Scripts::forget_texts() {
  for (const auto& [id, text] : std::exchange(texts_, {})) {
    gone_.push_back(kText + id);
  }
  cached_texts_ = cached_bytes_ = pinned_bytes_ = 0;
}

bool Scripts::FunctionOrder::operator()(ByteView a, ByteView b) const {
  const auto order = std::lexicographical_compare_three_way(
      a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) { return lower(x) <=> lower(y); });
  return std::is_eq(order) ? a < b : std::is_lt(order);
}

const Scripts::Library* Scripts::find_function(ByteView name) const {
  const auto found = library_of_function_.find(name);
  return found == library_of_function_.end() ? nullptr : &libraries_.at(*found->second);
}

Result<Bytes> Scripts::add_library(ByteView text, bool may_replace) {
  if (text.size() > kLongest) {
    return fail(ErrorCode::kTooLong);
  }
  auto id = sha1_hex(text);
  auto content = script::v5::read_library(id, text);
  if (!content) {
    return std::unexpected(content.error());
  }
  return add_library({id, text, std::move(*content)}, may_replace);
}

Result<Bytes> Scripts::add_library(CheckedLibrary library, bool may_replace,
                                   std::size_t max_libraries) {
  auto name = library.content.name;
  if (libraries_.contains(name) && !may_replace) {
    return fail(ErrorCode::kGeneric, "Library '{}' already exists", name);
  }
  if (!libraries_.contains(name) && libraries_.size() >= max_libraries) {
    return fail(ErrorCode::kGeneric, "there are {} libraries: no more fit", max_libraries);
  }
  for (const auto& function : library.content.functions) {
    if (const auto* in = find_function(function.name); in != nullptr && in->content.name != name) {
      return fail(ErrorCode::kGeneric, "Function {} already exists", function.name);
    }
  }
  erase_library(name);
  const auto shared_name = share(Bytes(name));
  for (const auto& function : library.content.functions) {
    library_of_function_[function.name] = shared_name;
  }
  library_bytes_ += loaded_size(library.text, library.content);
  libraries_[name] = {Bytes(library.id), share(Bytes(library.text)), std::move(library.content)};
  return name;
}

void Scripts::erase_library(ByteView name) {
  if (const auto found = libraries_.find(name); found != libraries_.end()) {
    for (const auto& function : found->second.content.functions) {
      library_of_function_.erase(function.name);
    }
    library_bytes_ -= loaded_size(*found->second.text, found->second.content);
    libraries_.erase(found);
  }
}

bool Scripts::drop_library(ByteView name) {
  const auto found = libraries_.find(name);
  if (found == libraries_.end()) {
    return false;
  }
  gone_.push_back(kLibrary + found->first);
  erase_library(name);
  return true;
}

void Scripts::drop_libraries() {
  while (!libraries_.empty()) {
    drop_library(Bytes(libraries_.begin()->first));
  }
}

bool Scripts::is_current() const {
  return directory_ == nullptr || (directory_->covers(partition) &&
                                   directory_->catalog().catalog_.revision >= catalog_.revision);
}

template <class Visit>
void Scripts::search(Visit visit) const {
  if (!visit(*this) && directory_ != nullptr && !visit(directory_->catalog())) {
    directory_->each_partition(visit);
  }
}

// This node's replica of another partition may not have applied the last SCRIPT FLUSH yet.
SharedBytes Scripts::find_in(const Scripts& other, ByteView id) const {
  if (&other == this) {
    return find(id);
  }
  const auto& catalog = directory_->catalog().catalog_;
  const bool awaits_flush = other.catalog_.revision < catalog.flushed_at &&
                            other.partition.value() < catalog.flushed_below;
  return awaits_flush ? nullptr : other.find(id);
}

SharedBytes Scripts::resolve(ByteView id) const {
  SharedBytes text;
  search([&](const Scripts& scripts) {
    text = find_in(scripts, id);
    return text != nullptr;
  });
  return text;
}

bool Scripts::resolves_everywhere(ByteView id, bool is_new) const {
  bool found = false;
  search([&](const Scripts& scripts) {
    found = ((is_new && &scripts == this) || find_in(scripts, id) != nullptr) &&
            (directory_ == nullptr || directory_->shares_cache(scripts.partition, partition));
    return found;
  });
  return found;
}

const Scripts::Library* Scripts::resolve_function(ByteView name) const {
  const Library* found = nullptr;
  search([&](const Scripts& scripts) {
    const auto* const library = scripts.find_function(name);
    found = library != nullptr && !scripts.is_retired(library->content.name) ? library : nullptr;
    return found != nullptr;
  });
  return found;
}

Bytes Scripts::resolve_function_name(ByteView name) const {
  const auto capitals = upper(name);
  Bytes found;
  search([&](const Scripts& scripts) {
    const auto& functions = scripts.library_of_function_;
    for (auto at = functions.lower_bound(capitals);
         at != functions.end() && same_word(at->first, name); ++at) {
      if (!scripts.is_retired(*at->second)) {
        found = at->first;
        return true;
      }
    }
    return false;
  });
  return found;
}

std::map<ByteView, const Scripts::Library*> Scripts::resolve_libraries() const {
  std::map<ByteView, const Library*> all;
  search([&](const Scripts& scripts) {
    for (const auto& [name, library] : scripts.libraries_) {
      if (!scripts.is_retired(name)) {
        all.emplace(name, &library);
      }
    }
    return false;
  });
  return all;
}

bool Scripts::is_declared_read_only(const cmd::CommandSpec& spec, ByteView target) const {
  if (spec.name == "fcall") {
    const auto* const library = resolve_function(target);
    return library != nullptr &&
           std::ranges::any_of(library->content.functions, [target](const script::Function& one) {
             return one.name == target && one.has("no-writes");
           });
  }
  if (spec.name == "evalsha") {
    const auto text = resolve(target);
    return text != nullptr && script::declares_no_writes(*text);
  }
  return script::declares_no_writes(target);
}

bool Scripts::is_retired(const Bytes& name) const {
  return directory_ != nullptr && this != &directory_->catalog() &&
         directory_->catalog().catalog_.retired.contains(name);
}

CatalogState& Scripts::next_revision() {
  catalog_dirty_ = true;
  ++catalog_.revision;
  return catalog_;
}

void Scripts::fence(std::int64_t revision, std::int64_t flushed_at) {
  catalog_dirty_ = true;
  catalog_.revision = std::max(catalog_.revision, revision);
  if (flushed_at > catalog_.flushed_at) {
    catalog_.flushed_at = flushed_at;
    forget_texts();
  }
}

std::int64_t Scripts::next_moment(std::int64_t earliest_us) {
  moment_ = std::max(earliest_us, moment_ + 1);
  moment_dirty_ = true;
  return moment_;
}

bool Scripts::has(ByteView row_key) {
  return row_key.starts_with(kText) || row_key.starts_with(kLibrary) || row_key == kMoment ||
         row_key == kCatalog;
}

bool Scripts::load(ByteView row_key, ByteView value) {
  if (row_key == kCatalog) {
    return catalog_.decode(value);
  }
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
    erase_library(name);
    const auto checked = CheckedLibrary::decode(value);
    const auto added = checked ? add_library(*checked, false, SIZE_MAX) : add_library(value, false);
    if (added) {
      libraries_[name].dirty = false;
      libraries_[name].stored_with_metadata = checked.has_value();
    }
    return added && *added == name;
  }
  const Version version{reader.fixed<std::uint64_t>()};
  add_text(name, {version, share(Bytes(reader.rest())), false});
  return reader.ok();
}

bool Scripts::load_for_digest(ByteView row_key, ByteView value) {
  const Bytes name(row_key.substr(1));
  if (row_key.starts_with(kText)) {
    Reader reader(value);
    texts_[name].version = Version{reader.fixed<std::uint64_t>()};
    return reader.ok();
  }
  if (row_key.starts_with(kLibrary) && !name.empty()) {
    const auto checked = CheckedLibrary::decode(value);
    libraries_[name].id = checked ? Bytes(checked->id) : sha1_hex(value);
    return true;
  }
  return load(row_key, value);
}

void Scripts::all_dirty() {
  gone_.clear();
  catalog_dirty_ = catalog_.revision != 0;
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

namespace {

void reply_library_payload(const std::vector<Scripts::Library>& libraries, ReplyWriter& reply) {
  std::vector<ByteView> texts;
  texts.reserve(libraries.size());
  for (const auto& library : libraries) {
    texts.emplace_back(*library.text);
  }
  reply.bulk(rdb::library_payload(texts));
}

// A node that runs a long function answers FUNCTION STATS itself.
void reply_library_stats(const std::vector<Scripts::Library>& libraries, ReplyWriter& reply) {
  std::size_t functions = 0;
  for (const auto& library : libraries) {
    functions += library.content.functions.size();
  }
  reply.map(2);
  reply.bulk("running_script");
  reply.nil();
  reply_engines(libraries.size(), functions, reply);
}

}  // namespace

void reply_engines(std::size_t libraries, std::size_t functions, ReplyWriter& reply) {
  reply.bulk("engines");
  reply.map(1);
  reply.bulk("LUA");
  reply.map(2);
  reply.bulk("libraries_count");
  reply.integer(static_cast<std::int64_t>(libraries));
  reply.bulk("functions_count");
  reply.integer(static_cast<std::int64_t>(functions));
}

void list_libraries(const Command& command, const ReadStep& step) {
  const auto folded = [&command](ByteView text) {
    return legacy::matches_function_case(command) ? Bytes(text) : lower(text);
  };
  const auto pattern = folded(command.args.empty() ? ByteView("*") : command.args[0]);
  const Glob glob(pattern);
  // Copies, because matching and replying may yield while other partitions change.
  std::vector<Scripts::Library> shown;
  if (!legacy::ignores_script_catalog(command)) {
    for (const auto& [name, library] : step.scripts.resolve_libraries()) {
      shown.push_back(*library);
    }
  } else {
    for (const auto& [name, library] : step.scripts.libraries()) {
      shown.push_back(library);
    }
  }
  std::erase_if(shown,
                [&](const auto& library) { return !glob.matches(folded(library.content.name)); });
  auto& reply = step.reply;
  if (const auto report = static_cast<LibraryReport>(command.number);
      report != LibraryReport::kList) {
    return report == LibraryReport::kDump ? reply_library_payload(shown, reply)
                                          : reply_library_stats(shown, reply);
  }
  reply.array(shown.size());
  for (const auto& library : shown) {
    const bool with_text = command.has(kIfPresent);
    reply.map(with_text ? 4 : 3);
    reply.bulk("library_name");
    reply.bulk(library.content.name);
    reply.bulk("engine");
    reply.bulk("LUA");
    reply.bulk("functions");
    reply.array(library.content.functions.size());
    for (const auto& function : library.content.functions) {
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
      reply.bulk(*library.text);
    }
  }
}

}  // namespace kvorum::kv
