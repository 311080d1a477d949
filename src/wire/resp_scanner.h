// Finds the complete requests in received bytes ahead of the connection's own parser, so that
// another thread can do that work.
//
// The scanner keeps no state between calls: it assumes that the bytes begin with a request.
// RequestParser::feed() uses the result only if that is true.
#pragma once

#include <cstddef>
#include <vector>

#include "wire/resp.h"

namespace kvorum::wire {

class RequestScanner {
 public:
  struct Range {
    std::size_t first = 0;
    std::size_t count = 0;
  };

  // Stops before the first request that is incomplete, inline or invalid. The results point into
  // `bytes`.
  Range scan(ByteView bytes);
  // Valid until the next call of scan() or clear().
  ScannedRequests requests(Range range) const {
    return {std::span(requests_).subspan(range.first, range.count), args_};
  }
  void clear();

 private:
  RequestParser parser_;
  std::vector<ScannedRequests::Request> requests_;
  std::vector<ByteView> args_;
};

}  // namespace kvorum::wire
