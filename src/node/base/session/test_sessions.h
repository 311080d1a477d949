// For tests: the session module with one open session.
#pragma once

#include <string>
#include <vector>

#include "node/base/session/handlers.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/test_connections.h"
#include "node/base/test_runtime.h"

namespace kvorum::node {

struct SessionFixture : RuntimeFixture {
  struct CountingObserver final : RequestObserver {
    void on_finished(const Session&, const Pending&) override { ++finished; }
    int finished = 0;
  };

  Session& open_session(ByteView address = "host:1", Door door = Door::kLogin) {
    last_conn = last_conn.next();
    return sessions.open(last_conn, address, door, now().mono);
  }
  const std::vector<std::string>& replies() { return connections.replies[session.id]; }

  TextConnections connections;
  CountingObserver observer;
  Sessions sessions{runtime, connections};
  Pipeline pipeline{runtime, sessions, observer};
  Handlers handlers{sessions};
  ConnId last_conn;
  Session& session = open_session();
};

}  // namespace kvorum::node
