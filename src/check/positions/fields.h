// Reads the typed fields of a JSON object in an audit file. Private to positions/.
#pragma once

#include <simdjson.h>

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvorum::check::positions {

// A field that is absent or null reads as zero or empty. So does an invalid one, and then `problem`
// describes it, unless it holds an earlier problem.
class Fields {
 public:
  using Element = simdjson::dom::element;

  Fields(const Element& object, std::string& problem);

  bool has(std::string_view name) const { return find(name).has_value(); }
  void require(std::initializer_list<std::string_view> names) const;
  void reject(std::string_view name, std::string_view expected) const;

  template <class Number>
  Number number(std::string_view name, Number max = std::numeric_limits<Number>::max()) const {
    const auto value = find(name);
    return static_cast<Number>(value ? whole(name, *value, static_cast<std::uint64_t>(max)) : 0);
  }
  std::pair<std::uint64_t, std::uint64_t> pair(std::string_view name, std::uint64_t max) const;
  std::pair<std::uint64_t, std::uint32_t> position() const;
  std::uint64_t hash(std::string_view name) const;
  bool flag(std::string_view name) const;
  std::string_view text(std::string_view name) const;
  std::vector<Element> list(std::string_view name) const;

  std::optional<Element> find(std::string_view name) const;
  const auto& members() const { return members_; }

 private:
  void complain(std::string problem) const;
  std::uint64_t whole(std::string_view name, const Element& value, std::uint64_t max) const;

  std::vector<std::pair<std::string_view, Element>> members_;
  std::string& problem_;
};

}  // namespace kvorum::check::positions
