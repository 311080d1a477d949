// Answers this node's writes, and the reads pipelined around them, as their entries are applied.
#pragma once

#include "model/reply.h"
#include "node/base/auth/authorizer.h"
#include "node/base/cluster/metadata.h"
#include "node/base/options.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/write_listener.h"

namespace kvorum::node {

class WriteReplies final : public WriteListener {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const Metadata& metadata;
    Authorizer& authorizer;
  };

  explicit WriteReplies(const Deps& deps) : deps_(deps) {}
  void set_detached_listener(WriteListener& listener) { detached_ = &listener; }

  std::shared_ptr<ReadTask> reply_ahead(ConnId conn) override;
  void log_denials(ConnId conn, ByteView denials) override;
  bool redirect_write(ConnId conn, Slot slot) override;
  void before_detached_write(ConnId owner, const kv::Table& table) override {
    detached_->before_detached_write(owner, table);
  }
  ReplyWriter& before_write(ConnId conn) override;
  void after_write(ConnId conn, const Applied& applied, Bytes long_reply) override;
  void write_missed(ConnId conn) override;
  void each_read(ConnId conn, const VisitRead& visit) override;

 private:
  void reply_up_to_write(Session& session);

  Deps deps_;
  WriteListener* detached_ = nullptr;
  NoReply no_reply_;
};

}  // namespace kvorum::node
