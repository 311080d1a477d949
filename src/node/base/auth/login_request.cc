#include "node/base/auth/login_request.h"

#include <cstdint>
#include <string>

#include "access/users.h"
#include "base/ascii.h"
#include "model/redis_version.h"
#include "node/base/session/handlers.h"

namespace kvorum::node {
namespace {

// The user that AUTH or HELLO names; empty if it does not log in.
ByteView login_name(Args args) {
  if (same_word(args[0], "AUTH")) {
    return args.size() == 3 ? args[1] : access::kDefaultUser;
  }
  for (std::size_t i = 2; i + 2 < args.size(); ++i) {
    if (same_word(args[i], "AUTH")) {
      return args[i + 1];
    }
  }
  return {};
}

}  // namespace

Result<void> LoginRequest::start(Session& session, const Command&) {
  due_ = logins_.schedule(session, login_name(unpack(words_)));
  return {};
}

void LoginRequest::reply(Session& session) {
  const auto args = unpack(words_);
  auto& out = sessions_.reply(session);
  same_word(args[0], "AUTH") ? authenticate(session, args, out) : hello(session, args, out);
}

void LoginRequest::authenticate(Session& session, Args args, ReplyWriter& reply) {
  if (args.size() > 3) {
    return reply.error({ErrorCode::kSyntax, {}});
  }
  if (args.size() == 2 && users_.directory().is_known() &&
      users_.current().find(access::kDefaultUser)->without_password) {
    return reply.error({ErrorCode::kGeneric,
                        "AUTH <password> called without any password configured for the default "
                        "user. Are you sure your configuration is correct?"});
  }
  const auto name = args.size() == 3 ? args[1] : access::kDefaultUser;
  const auto done = logins_.log_in(session, name, args.back(), "AUTH");
  done ? reply.status("OK") : reply.error(done.error());
}

void LoginRequest::hello(Session& session, Args args, ReplyWriter& reply) {
  int protocol = session.protocol;
  if (args.size() > 1) {
    const auto asked = parse_number<int>(args[1]);
    if (!asked) {
      return refuse(reply, "Protocol version is not an integer or out of range");
    }
    if (*asked != 2 && *asked != 3) {
      return reply.error({ErrorCode::kNoProto, {}});
    }
    protocol = *asked;
  }
  std::string name = session.name;
  Args login;
  for (std::size_t i = 2; i < args.size();) {
    const auto word = upper(args[i]);
    if (word == "SETNAME" && i + 1 < args.size()) {
      name = args[i + 1];
      if (const auto fits = check_client_name(name); !fits) {
        return reply.error(fits.error());
      }
      i += 2;
    } else if (word == "AUTH" && i + 2 < args.size()) {
      login = args.subspan(i + 1, 2);
      i += 3;
    } else {
      return refuse(reply, "Syntax error in HELLO option '" + std::string(args[i]) + "'");
    }
  }
  if (!login.empty()) {
    if (const auto done = logins_.log_in(session, login[0], login[1], "HELLO"); !done) {
      return reply.error(done.error());
    }
  }
  if (session.login.user == nullptr) {
    return reply.error(
        {ErrorCode::kNoAuth,
         "HELLO requires authentication: HELLO <protover> AUTH <username> <password>"});
  }
  if (const auto named = set_client_name(session, session.name, name); !named) {
    return reply.error(named.error());
  }
  session.protocol = protocol;
  sessions_.connections().set_protocol(session.id, protocol);
  auto& out = sessions_.reply(session);
  out.map(8);
  out.bulk("server");
  out.bulk("redis");
  out.bulk("version");
  out.bulk(kRedisVersion);
  out.bulk("kvorum_version");
  out.bulk(runtime_.options().version);
  out.bulk("proto");
  out.integer(protocol);
  out.bulk("id");
  out.integer(static_cast<std::int64_t>(session.id.value()));
  out.bulk("mode");
  out.bulk(session.door == Door::kSentinel  ? "sentinel"
           : session.port_filter != nullptr ? session.port_filter->mode()
                                            : "standalone");
  out.bulk("role");
  out.bulk(session.port_filter != nullptr && session.port_filter->is_replica() ? "replica"
                                                                               : "master");
  out.bulk("modules");
  out.array(0);
}

}  // namespace kvorum::node
