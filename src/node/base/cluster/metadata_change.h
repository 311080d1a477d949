// A request that replaces one key of group 0 by compare-and-set, retries if another change came
// first, and then waits until all reachable nodes have applied it.
#pragma once

#include <cstdint>
#include <optional>

#include "model/cluster/peer_command.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/queries.h"
#include "node/base/cluster/quorum_health.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

// The receiver answers once it has applied this version of a metadata record.
struct HearRequest {
  static constexpr PeerOp kOp = PeerOp::kHear;
  std::uint64_t version = 0;
  std::optional<ByteView> key = {};  // none: the keyspace table

  static void each_field(auto& self, auto& field) {
    field.command_header(self.version);
    field(self.key);  // encoded like a list of at most one argument
  }
};

class MetadataChange : public DataRequest {
 public:
  static constexpr Kind kKind = Kind::kMetadataChange;
  // Shared by all requests of this type, which it outlives.
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Membership& membership;
    const Metadata& metadata;
    MetadataGroup& meta;
    const QuorumHealth& health;
    Queries& queries;
  };

  // `key` is a constant.
  MetadataChange(const Deps& deps, ByteView key, const Terms& terms)
      : DataRequest(kKind, Access::kWrite, terms), deps_(deps), key_(key) {}

  bool ready(Session& session) override { return applied_ && deps_.queries.settled(session.id); }
  std::optional<Error> cancel(Session& session) override;
  void on_disconnect(Session& session) override { deps_.queries.take(session.id); }

  // Group 0 writes the result of the compare-and-set here, then calls on_applied().
  virtual ReplyWriter& result() { return result_; }
  virtual void on_applied(Session& session);
  // False if the connection's next entry belongs to a change that has started behind this one.
  virtual bool awaits_entry() const { return true; }
  ByteView key() const { return key_; }
  bool has_written(ByteView key, std::uint64_t version) const {
    return applied_ && key_ == key && proposed_ == version;
  }

 protected:
  // `version` is that of the value which the compare-and-set writes.
  void propose(const Session& session, const Command& command, std::uint64_t version);
  // Asks all running nodes to confirm that they have applied this version.
  void announce(const Session& session, std::uint64_t version);
  void start_again(Session& session);
  std::uint64_t proposed() const { return proposed_; }

  const Deps& deps_;

 private:
  class CasResult final : public ReplyWriter {
   public:
    bool took_effect() const { return took_effect_; }
    void status(ByteView) override {}
    void integer(std::int64_t value) override { took_effect_ = value != 0; }
    void bulk(ByteView) override {}
    void nil() override {}
    void put_error(const Error&) override { took_effect_ = false; }
    void array(std::size_t) override {}
    void map(std::size_t) override {}

   private:
    bool took_effect_ = false;
  };

  ByteView key_;
  std::uint64_t proposed_ = 0;
  bool applied_ = false;
  CasResult result_;
};

// Wakes the changes of that key, which may be waiting for this node's disk.
void wake_metadata_changes(const Sessions& sessions, Runtime& runtime, ByteView key);

}  // namespace kvorum::node
