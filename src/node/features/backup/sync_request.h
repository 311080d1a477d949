// SYNC, as `redis-cli --rdb` sends it. The reply is an RDB file between two random delimiters.
#pragma once

#include <functional>
#include <optional>

#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "rdb/format.h"

namespace kvorum::node {

class SyncRequest final : public Request {
 public:
  // The file up to its end record. As Backup::next_piece().
  struct Source {
    std::function<Result<void>(ConnId)> start;
    std::function<Result<std::optional<Bytes>>(ConnId)> next_piece;
  };

  SyncRequest(Runtime& runtime, Sessions& sessions, Source source);

  Result<void> start(Session& session, const Command&) override {
    return source_.start(session.id);
  }
  bool ready(Session& session) override;
  void reply(Session& session) override;
  bool is_streaming() const override { return !delimiter_.empty(); }

 private:
  void send_part(Session& session);

  Runtime& runtime_;
  Sessions& sessions_;
  Source source_;
  Bytes delimiter_;  // set once the reply has begun
  Bytes piece_;
  std::size_t sent_ = 0;  // of the piece
  rdb::Checksum checksum_;
  std::optional<Result<void>> outcome_;
};

}  // namespace kvorum::node
