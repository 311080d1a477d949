// One table of cluster.toml, and the environment variables that override its keys. Reading a key
// through this class is all that a setting needs to have a variable.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <toml.hpp>
#include <type_traits>
#include <vector>

#include "app/common/config/environment.h"

namespace kvorum::app {

std::size_t line_number(const toml::value& value);
std::size_t line_number(const toml::syntax_error& error);

// A reader leaves `out` unchanged if the key is absent or invalid. The first error is kept.
class Section {
 public:
  // `table` must outlive the section.
  Section(const toml::value& table, std::string name, std::string file_name,
          Environment environment = {});

  void number(const char* key, std::int64_t least, std::int64_t most, auto& out) {
    assign(read_number(key, least, most), out);
  }
  // These two also accept a string with a unit.
  void milliseconds(const char* key, std::int64_t least, auto& out) {
    assign(read_milliseconds(key, least), out);
  }
  void size(const char* key, std::int64_t least, std::int64_t most, auto& out) {
    assign(read_size(key, least, most), out);
  }
  void text(const char* key, std::string& out);
  void choice(const char* key, bool (*fits)(const std::string&), const char* choices,
              std::string& out);
  void flag(const char* key, bool& out);
  void texts(const char* key, std::vector<std::string>& out);
  // These two also have a _FILE variable.
  void path(const char* key, std::string& out);
  void password(const char* key, std::string& out);

  void require(const char* key);
  // The file's value, whatever the environment says.
  const toml::value* find(const char* key);
  const Environment& environment() const { return environment_; }
  // The variables of all keys that have been read.
  const std::set<std::string>& variables() const { return variables_; }

  // Blames the first of the keys that the environment sets, or else the line of the first key.
  void complain(std::initializer_list<const char*> keys, const std::string& text);
  void complain_at(std::size_t line, const std::string& text);
  // Reports an unknown key first, because a misspelt key also makes a key missing.
  std::optional<std::string> finish();

 private:
  template <class Out>
  static void assign(std::optional<std::int64_t> number, Out& out) {
    if (!number) {
      return;
    }
    if constexpr (std::is_integral_v<Out>) {
      out = static_cast<Out>(*number);
    } else {
      out = static_cast<typename Out::value_type>(*number);
    }
  }

  std::optional<std::string> variable(const char* key);
  // The value if it is a string, as that of a variable always is.
  std::optional<std::string> string_of(const char* key);
  std::optional<std::int64_t> read_number(const char* key, std::int64_t least, std::int64_t most);
  std::optional<std::int64_t> read_milliseconds(const char* key, std::int64_t least);
  std::optional<std::int64_t> read_size(const char* key, std::int64_t least, std::int64_t most);
  void text_with_file_form(const char* key, const Result<std::string>& from_variable,
                           std::string& out);

  const toml::table& table_;
  std::size_t line_;
  std::string name_;
  std::string file_name_;
  Environment environment_;
  std::set<std::string> known_;
  std::set<std::string> variables_;
  std::optional<std::string> error_;
};

}  // namespace kvorum::app
