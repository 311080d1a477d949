#include "app/common/host/udp_feed.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>

namespace kvorum::app {

Result<void> send_lines(const client::Endpoint& to, const std::vector<std::string>& lines) {
  using Udp = boost::asio::ip::udp;
  boost::asio::io_context io;
  boost::system::error_code failed;
  const auto found = Udp::resolver(io).resolve(to.host, std::to_string(to.port), failed);
  if (failed) {
    return fail(ErrorCode::kConfig, "cannot resolve '{}': {}", to.host, failed.message());
  }
  // UDP cannot tell at which address of a name somebody listens, so IPv4 is preferred.
  auto target = found.begin()->endpoint();
  for (const auto& entry : found) {
    target =
        target.address().is_v6() && entry.endpoint().address().is_v4() ? entry.endpoint() : target;
  }
  Udp::socket socket(io);
  socket.open(target.protocol(), failed);
  for (auto line = lines.begin(); line != lines.end() && !failed; ++line) {
    socket.send_to(boost::asio::buffer(*line), target, 0, failed);
  }
  return failed ? fail(ErrorCode::kIo, "{}: {}", client::to_string(to), failed.message())
                : Result<void>();
}

}  // namespace kvorum::app
