// Builds the parts of audit/, and answers KV.AUDIT (model/audit_record.h).
#pragma once

#include "node/base/session/handlers.h"
#include "node/reporting/audit/recorder.h"

namespace kvorum::node {

class AuditModule {
 public:
  AuditModule(const AuditRecorder::Deps& deps, Handlers& handlers, KeyObservers& observers);
  AuditModule(const AuditModule&) = delete;  // other modules refer to it

  void on_disconnect(ConnId conn);

 private:
  void run(const Session& session, Args args, ReplyWriter& reply);
  Result<void> start(const Session& session, Args args);

  AuditRecorder recorder_;
  std::optional<ConnId> auditor_;
};

}  // namespace kvorum::node
