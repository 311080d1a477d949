#include "node/base/cluster/identity.h"

#include "base/codec.h"
#include "node/base/cluster/forming.h"

namespace kvorum::node {
namespace {

constexpr ByteView kIdentityRecord = "identity";
constexpr ByteView kCopyRecord = "copied";

Bytes copy_mark_of(Incarnation incarnation) {
  Bytes mark;
  put_fixed(mark, incarnation.value());
  return mark;
}

Bytes encode(const Identity& identity) {
  Bytes out;
  put_fixed(out, identity.cluster.value());
  put_fixed(out, identity.node.value());
  put_fixed(out, identity.incarnation.value());
  put_fixed(out, static_cast<std::uint8_t>(identity.may_vote));
  put_fixed(out, identity.boot);
  return out;
}

std::optional<Identity> decode(ByteView bytes) {
  Reader reader(bytes);
  Identity identity;
  identity.cluster = ClusterId(reader.fixed<std::uint64_t>());
  identity.node = NodeId(reader.fixed<std::uint32_t>());
  identity.incarnation = Incarnation(reader.fixed<std::uint64_t>());
  identity.may_vote = reader.fixed<std::uint8_t>() != 0;
  identity.boot = reader.fixed<std::uint64_t>();
  return reader.done() ? std::optional(identity) : std::nullopt;
}

Result<Identity> read_or_form(const store::Store& store, ClusterId cluster, NodeId node,
                              Incarnation incarnation) {
  const auto stored = read_identity(store);
  if (!stored) {
    return std::unexpected(stored.error());
  }
  const auto& identity = *stored;
  if (!identity) {
    return Identity{cluster, node, incarnation, false, 0};
  }
  if (identity->cluster != cluster) {
    return fail(ErrorCode::kIdentity,
                "the data directory belongs to cluster {:016x}, but the configuration is for "
                "cluster {:016x}",
                identity->cluster.value(), cluster.value());
  }
  if (identity->node != node) {
    return fail(ErrorCode::kIdentity, "the data directory belongs to node {}, not to node {}",
                identity->node.value(), node.value());
  }
  return *identity;
}

}  // namespace

Result<std::optional<Identity>> read_identity(const store::Store& store) {
  return store.record(kIdentityRecord)
      .and_then([](const auto& record) -> Result<std::optional<Identity>> {
        const auto identity = record ? decode(*record) : std::nullopt;
        if (record && !identity) {
          return fail(ErrorCode::kCorrupt, "the data directory's identity record is damaged");
        }
        return identity;
      });
}

store::Operation put_identity(const Identity& identity) {
  return store::PutRecord{Bytes(kIdentityRecord), encode(identity)};
}

Result<bool> is_marked_as_copy(const store::Store& store, Incarnation incarnation) {
  return store.record(kCopyRecord).transform([incarnation](const auto& mark) {
    return mark == copy_mark_of(incarnation);
  });
}

store::Operation clear_copy_mark() { return store::PutRecord{Bytes(kCopyRecord), Bytes(1, '-')}; }

Result<Identity> identify(store::Store& store, ClusterId cluster, NodeId node,
                          Incarnation incarnation, bool is_copy) {
  auto identity = check_restored(store).and_then(
      [&] { return read_or_form(store, cluster, node, incarnation); });
  if (!identity) {
    return identity;
  }
  store::Batch batch;
  if (is_copy && identity->boot != 0) {
    // The start then counts as unclean, so it does not reuse the original's leaderless counters.
    ++identity->boot;
    batch.operations.emplace_back(
        store::PutRecord{Bytes(kCopyRecord), copy_mark_of(identity->incarnation)});
  }
  ++identity->boot;
  batch.sync = true;
  batch.operations.push_back(put_identity(*identity));
  if (const auto written = store.write({&batch}); !written) {
    return std::unexpected(written.error());
  }
  return identity;
}

}  // namespace kvorum::node
