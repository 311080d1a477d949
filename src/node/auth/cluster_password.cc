#include "node/auth/cluster_password.h"

#include <algorithm>

#include "base/codec.h"

namespace kvorum::node {

std::optional<ClusterPassword> ClusterPassword::decode(ByteView value) {
  ClusterPassword password;
  if (value.empty()) {
    return password;
  }
  Reader reader(value);
  password.hash_ = reader.bytes();
  while (reader.ok() && !reader.rest().empty()) {
    auto& file = password.files_[NodeId(reader.fixed<NodeId::rep>())];
    file.hash = reader.bytes();
    file.ignored = reader.fixed<std::uint8_t>() != 0;
  }
  return reader.done() ? std::optional(password) : std::nullopt;
}

Bytes ClusterPassword::encode() const {
  Bytes value;
  put_bytes(value, hash_);
  for (const auto& [node, file] : files_) {
    put_fixed(value, node.value());
    put_bytes(value, file.hash);
    put_fixed(value, static_cast<std::uint8_t>(file.ignored));
  }
  return value;
}

ClusterPassword ClusterPassword::with(const PasswordSetting& setting) const {
  auto next = *this;
  const auto reported = files_.find(setting.node);
  if (setting.hash == (reported == files_.end() ? Bytes() : reported->second.hash)) {
    return next;
  }
  if (setting.hash.empty()) {
    next.files_.erase(setting.node);
  } else {
    next.files_[setting.node] = {setting.hash,
                                 setting.joining && !hash_.empty() && setting.hash != hash_};
  }
  if (next.files_.empty()) {
    next.hash_ = setting.joining ? hash_ : Bytes();
    return next;
  }
  // Prefer the present password, then one that is in use somewhere.
  const auto rank = [this](const File& file) {
    return std::pair(file.hash != hash_, file.ignored);
  };
  next.hash_ =
      std::min_element(next.files_.begin(), next.files_.end(), [&](const auto& a, const auto& b) {
        return rank(a.second) < rank(b.second);
      })->second.hash;
  return next;
}

Bytes ClusterPassword::required_at(const PasswordSetting& setting) const {
  return setting.hash.empty() || with(setting).files_.at(setting.node).ignored ? hash_
                                                                               : setting.hash;
}

}  // namespace kvorum::node
