// The byte stream between a client and one node: a socket, or a connection of the simulator.
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"
#include "wire/reply_parser.h"

namespace kvorum::client {

// Every error is kIo, kProtocol or kLoginRefused, and the transport is of no further use after it.
class Transport {
 public:
  virtual ~Transport() = default;

  // Fails only if the node can't have received all of it: then none of its last request was
  // executed.
  virtual Result<void> send(ByteView bytes, Duration timeout) = 0;

  // The next reply; kPush ones are handed out like any other.
  virtual Result<wire::Reply> receive(Duration timeout) = 0;

  // The next bytes, unparsed and valid until the next call. Empty if none came in time, which is
  // not an error. No reply may be outstanding from receive().
  virtual Result<ByteView> receive_bytes(Duration timeout) = 0;

  // False once the node has closed its end: known without sending anything.
  virtual bool alive() = 0;

 protected:
  Transport() = default;
  Transport(const Transport&) = default;
  Transport& operator=(const Transport&) = default;
};

}  // namespace kvorum::client
