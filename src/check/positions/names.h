// The names of an audit's keys and clients, for the report of a violation. They are never saved.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace kvorum::check::positions {

class Names {
 public:
  // For keys, and again for clients. Further names are ignored.
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
  using Session = std::pair<std::uint32_t, std::uint64_t>;  // a recording, and a number in it

  void add_key(std::uint64_t hash, const std::string& name) { keys_.add(hash, name); }
  void add_client(const Session& session, const std::string& name) { clients_.add(session, name); }
  // Empty if it is unknown.
  std::string_view key(std::uint64_t hash) const { return keys_.find(hash); }
  std::string_view client(const Session& session) const { return clients_.find(session); }

 private:
  template <class Id>
  struct Table {
    void add(const Id& id, const std::string& name) {
      constexpr std::size_t kEntryBytes = 96;
      if (!name.empty() && bytes < kMaxBytes && names.try_emplace(id, name).second) {
        bytes += kEntryBytes + name.size();
      }
    }
    std::string_view find(const Id& id) const {
      const auto found = names.find(id);
      return found == names.end() ? std::string_view() : found->second;
    }

    boost::unordered_flat_map<Id, std::string> names;
    std::size_t bytes = 0;
  };

  Table<std::uint64_t> keys_;
  Table<Session> clients_;
};

}  // namespace kvorum::check::positions
