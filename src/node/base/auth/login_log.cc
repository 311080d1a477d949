#include "node/base/auth/login_log.h"

#include <fmt/format.h>

#include "base/shown_text.h"
#include "commands/arguments.h"

namespace kvorum::node {

void LoginLog::failed(ByteView user, ByteView address, Instant now, std::vector<LogLine>& log) {
  tick(now, log);
  if (in_window_ == 0) {
    window_end_ = now + kWindow;
  }
  ++total_;
  if (++in_window_ <= kLinesPerWindow) {
    log.push_back({LogLevel::kWarn, fmt::format("failed login from {} as user '{}'", address,
                                                printable(user.substr(0, kShownWord)))});
  }
}

void LoginLog::tick(Instant now, std::vector<LogLine>& log) {
  if (now < window_end_) {
    return;
  }
  if (in_window_ > kLinesPerWindow) {
    log.push_back({LogLevel::kWarn, fmt::format("{} more failed logins within {} s; see ACL LOG",
                                                in_window_ - kLinesPerWindow, kWindow / 1s)});
  }
  in_window_ = 0;
}

}  // namespace kvorum::node
