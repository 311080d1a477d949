#include "wire/resp_scanner.h"

namespace kvorum::wire {
namespace {

// The parser would skip an empty array, and go on to a request of any kind.
bool begins_with_filled_array(ByteView bytes) {
  return bytes.size() > 1 && bytes[0] == '*' && bytes[1] >= '1' && bytes[1] <= '9';
}

}  // namespace

RequestScanner::Range RequestScanner::scan(ByteView bytes) {
  const auto first = requests_.size();
  parser_.feed(bytes);
  while (begins_with_filled_array(bytes) && parser_.next() == RequestParser::Status::kRequest) {
    const auto args = parser_.args();
    const auto size = bytes.size() - parser_.buffered();
    requests_.push_back({size, args_.size(), args.size()});
    args_.insert(args_.end(), args.begin(), args.end());
    bytes.remove_prefix(size);
  }
  parser_.clear();
  return {first, requests_.size() - first};
}

void RequestScanner::clear() {
  requests_.clear();
  args_.clear();
}

}  // namespace kvorum::wire
